// The member's side of `startMember` and `startCluster` (node/local). The two processes use the standard streams, because
// Node's IPC channel would not survive the launcher's exec of a newer Node.

import { rmSync } from "node:fs";

/** Is set for a member that one of them started. Its value is the temporary directory, or "" if there is none. */
export const parentVariable = "ETCDLIKE_PARENT_TEMP_DIR";

/** Starts the line of standard output with which a ready member reports its client URLs. */
export const readyPrefix = "ready at ";

/** Kills this process when its standard input closes, which happens however the parent exits. */
export function exitWithParent(tempDir: string): void {
  process.stdin.resume().on("close", () => {
    // The WAL and the store may still be creating files.
    if (tempDir !== "") rmSync(tempDir, { recursive: true, force: true, maxRetries: 3 });
    process.kill(process.pid, "SIGKILL");
  });
}
