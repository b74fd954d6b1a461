/** Loaded before the quick tests. Each test and each file gets the same seeds, whichever tests ran before it. */
import { afterEach, beforeEach } from "bun:test";
import { restartSeeds } from "./seed.ts";

beforeEach(restartSeeds);
// The top level of the next file may ask for a seed.
afterEach(restartSeeds);
