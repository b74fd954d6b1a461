/** The features of a cluster whose members all run this build. */
import type { Features } from "../../src/cluster/api/features.ts";

export const ALL_FEATURES: Features = { isAgreed: () => true, peerHas: () => true };
