// Makes the asynchronous calls of a WAL writer on a simulated disk.

import type { AsyncDisk } from "../../node/storage/async-disk.ts";
import { runCall } from "../../node/storage/disk-steps.ts";
import type { SimDisk } from "./disk.ts";

/**
 * `schedule` runs a step some time later, so a crash can happen between any two steps. A write takes two: its bytes reach
 * the page cache in the first, and are synced in the second.
 */
export function delayedDisk(disk: SimDisk, schedule: (step: string, run: () => void) => void): AsyncDisk {
  return (call, done) => {
    const attempt = (step: string, run: () => unknown, next: (result: unknown) => void): void =>
      schedule(step, () => {
        let result: unknown;
        try {
          result = run();
        } catch (error) {
          return done(error);
        }
        next(result);
      });
    const finish = (result: unknown): void => done(null, result);
    if (call.name !== "pwrite") return attempt(call.name, () => runCall(disk, call), finish);
    const [file, bytes, position] = call.args as Parameters<SimDisk["pwrite"]>;
    attempt(
      "write",
      () => disk.startWrite(file, bytes, position),
      () => attempt("sync", () => disk.finishWrite(file), finish),
    );
  };
}
