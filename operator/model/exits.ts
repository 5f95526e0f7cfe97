// Maps a member's exit reason, from its container's termination message, to the operator's remedy.

/** How the operator treats a member after it has exited. */
export type Remedy =
  /** The data is lost or cannot be trusted, so the member is replaced and its PVC is quarantined. */
  | "Replace"
  /** The member is replaced if one restart does not help. */
  | "ReplaceAfterRestart"
  /** The problem needs a user's attention or is temporary, so the member is never replaced for it. */
  | "Report"
  /** The member was removed from the cluster. */
  | "Remove";

export const remedies = {
  WAL_DAMAGED: "Replace",
  STORE_DAMAGED: "Replace",
  DATA_LOST: "Replace",
  REMOVED: "Remove",
  DISK_FULL: "Report",
  IO_ERROR: "ReplaceAfterRestart",
  CLUSTER_MISMATCH: "Report",
  UNKNOWN_ENTRY: "Report",
  LOCKED: "Report",
  ADDRESS_SPACE_FULL: "Report",
} as const satisfies Record<string, Remedy>;

export type ExitReason = keyof typeof remedies;

export const exitReasons = Object.keys(remedies) as readonly ExitReason[];

/** Parses the exit reason from the last line of a termination message that is a JSON object with a known reason. */
export function exitReasonOf(message: string): ExitReason | undefined {
  for (const line of message.trim().split("\n").reverse()) {
    try {
      const reason = (JSON.parse(line) as { reason?: unknown } | null)?.reason;
      const known = exitReasons.find((word) => word === reason);
      if (known !== undefined) return known;
    } catch {
      // The message may have other lines, such as a stack trace.
    }
  }
  return undefined;
}
