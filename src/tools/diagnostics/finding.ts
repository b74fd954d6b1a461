/** A result of a check, with advice for the operator. */

export interface Finding {
  readonly severity: "warning" | "error";
  /** Null if it concerns the whole cluster. */
  readonly node: string | null;
  readonly message: string;
  /** It may have several lines. */
  readonly advice: string;
}

/** The words of a finding or a notice. */
export type Remark = Omit<Finding, "severity">;

export function warning(node: string | null, message: string, advice: string): Finding {
  return { severity: "warning", node, message, advice };
}

export function error(node: string | null, message: string, advice: string): Finding {
  return { severity: "error", node, message, advice };
}
