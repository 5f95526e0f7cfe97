// Forwards Raft's log lines to the member's logger.

import type { Logger } from "../../lib/log.ts";
import type { RaftLogger } from "../raft/logger.ts";

/** The end of the line that Raft logs when a MsgStorageAppendResp refers to entries that are already stable. */
const alreadyStable = "missing from unstable log; ignoring";

/** The field by which etcd marks the lines of Raft. */
export const raftFields = { logger: "raft" } as const;

/**
 * Logs the `alreadyStable` line at debug level. With overlapping storage writes, every in-flight append acknowledges
 * the newest entry, and all responses but the first are no-ops. At Raft's info level, a busy follower would log that
 * line for every second write.
 */
export function raftLogger(logger: Logger): RaftLogger {
  return {
    debug: (line) => logger.debug(line, raftFields),
    info: (line) =>
      line.endsWith(alreadyStable) ? logger.debug(line, raftFields) : logger.info(line, raftFields),
    warning: (line) => logger.warn(line, raftFields),
    error: (line) => logger.error(line, raftFields),
  };
}
