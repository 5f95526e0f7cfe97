// The check between an archiver's last write and its exit. A storage can acknowledge a write and lose it, so the archiver
// succeeds only if it finds its entries there. That costs one listing of the segments since the newest base snapshot.

import type { Tail } from "../format/archive.ts";
import { names } from "../format/format.ts";
import { isBlocking } from "../read/overview.ts";
import type { RangeState } from "../read/spans.ts";
import { sleep, type Time } from "../time.ts";
import type { ReadBackTask } from "./read-back-task.ts";

/** Together with the wait for the last entries, this fits into the 20 s that a stop may take. */
const timeoutMs = 10_000;
const unrestorableText = "the stored entries cannot be restored";

export interface FinalCheck {
  readonly time: Time;
  /** The end of the range, according to the acknowledged writes. */
  readonly written: Tail;
  /** Lists the range from its newest base snapshot on, and retries until `stop` is aborted. Undefined if it is gone. */
  readonly list: (stop: AbortSignal) => Promise<RangeState | undefined>;
  readonly readBack: ReadBackTask;
}

/** Returns why the written entries are not known to be restorable, or undefined if they are. */
export async function finalProblemOf(check: FinalCheck): Promise<string | undefined> {
  const ended = new AbortController();
  const late = sleep(check.time, timeoutMs, ended.signal).then(
    () => `the stored entries were not read back within ${timeoutMs / 1000} s`,
  );
  return Promise.race([problemOf(check, ended.signal), late]).finally(() => ended.abort());
}

async function problemOf({ written, list, readBack }: FinalCheck, stop: AbortSignal) {
  const range = await list(stop);
  if (range === undefined) return `${unrestorableText}: their timeline is missing`;
  if (!range.isRestorable) {
    const damage = range.damage.filter((one) => isBlocking(range, one)).map(({ text }) => text);
    return `${unrestorableText}: ${damage.join("; ") || "there is no base snapshot yet"}`;
  }
  if ((range.tail?.lastIndex ?? 0) < written.lastIndex)
    return `${unrestorableText}: ${names.segment(range.record.number, written.sequence)} is missing or was overwritten`;
  return (await readBack.verdictOf(range)) ? undefined : `${unrestorableText}: their read-back has failed`;
}
