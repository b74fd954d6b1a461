/** The next step after damage, as errors, the log and `doctor` name it. Any thread. */

const SALVAGE = "restore a backup, or copy what can be read to a new directory with `envelopedb salvage";

/** For a node that is running with a quarantined file. `isAlone`: no other replica can repair it. */
export function quarantineAdvice(isAlone: boolean): string {
  const alone = `write or delete the keys that fail, or empty their buckets; or stop the node and ${SALVAGE} OLD NEW\``;
  return isAlone ? alone : `other replicas repair it; if none can, ${alone}`;
}

/** For a node that cannot start or continue. `isAlone` is null if the directory does not tell. */
export function lostDirectoryAdvice(directory: string, isAlone: boolean | null): string {
  const alone = `${SALVAGE} ${directory} NEW\``;
  const member =
    "remove this member with `envelopedb cluster remove NAME`, and start it with an empty directory and --join";
  if (isAlone === null) return `without a second copy, ${alone}; in a cluster, ${member}`;
  return isAlone ? alone : `${member}; if no other member has the data, ${alone}`;
}

/** The work directory of a salvage. It lies in the new data directory until the salvage has ended. */
export const SALVAGE_DIRECTORY = "salvage.unfinished";

export function interruptedSalvageAdvice(directory: string): string {
  return `${directory} is left from an interrupted salvage; remove it, and salvage the damaged directory again`;
}
