/**
 * The kinds of faults in runs of a simulated engine:
 *
 *   mixed     all of them at random
 *   crash     power cuts and kills, even within any disk call
 *   faults    failing disk calls, and full disks
 *   bitrot    a short life, a stop or a crash, and then one flipped bit in one file (`engine-bitrot.ts`)
 *   sweep     every single disk call of one short life fails in turn (`engine-run.ts`)
 */
export const ENGINE_PROFILES = ["mixed", "crash", "faults", "bitrot", "sweep"] as const;
export type EngineProfile = (typeof ENGINE_PROFILES)[number];
