/** The default of `leaderPriority`. It stands apart from the table of settings, which the console does not load. */

export const DEFAULT_LEADER_PRIORITY = 1;

/** A node of an older release reports no priority, and has the default one. */
export function leaderPriorityOf(node: { readonly leaderPriority?: number | undefined }): number {
  return node.leaderPriority ?? DEFAULT_LEADER_PRIORITY;
}
