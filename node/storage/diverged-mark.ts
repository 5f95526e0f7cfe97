// The empty file member/diverged records that the member's data differs from the majority's. Such a store passes every
// check of its own, so without the file a restart would serve it again.

import { FatalError } from "../lib/fatal.ts";
import { nodeDisk } from "./disk.ts";

const divergedText = "the data of this member differs from that of a majority of the cluster";

function markPath(memberDir: string): string {
  return `${memberDir}/diverged`;
}

/** Creates the file durably, and returns the error with which the member must exit, even if the disk has failed. */
export function markDiverged(memberDir: string, evidence: string): FatalError {
  const file = markPath(memberDir);
  const message = `${divergedText}: ${evidence}`;
  try {
    nodeDisk.close(nodeDisk.create(file));
    nodeDisk.fsyncDir(memberDir);
  } catch (error) {
    const warning = `Do not restart it, because this could not be recorded (${(error as Error).message})`;
    return new FatalError("STORE_DAMAGED", `${message}. ${warning}`, { file }, error);
  }
  return new FatalError("STORE_DAMAGED", message, { file });
}

/** Throws FatalError STORE_DAMAGED if the file exists. */
export function rejectIfDiverged(memberDir: string): void {
  const file = markPath(memberDir);
  if (nodeDisk.stat(file) !== undefined)
    throw new FatalError("STORE_DAMAGED", `${file} records that ${divergedText}`, { file });
}
