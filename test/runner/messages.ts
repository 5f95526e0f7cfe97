// The messages from the process of a batch to the runner: one line of JSON each, on a file descriptor of their own.
import { writeSync } from "node:fs";

export const messagesFd = 3;

export interface Failure {
  /** The name of the test, or a description of what failed outside a test. */
  readonly name: string;
  readonly error: string;
}

export type Message =
  | { readonly type: "test started"; readonly name: string }
  | { readonly type: "test passed" }
  | { readonly type: "test skipped" }
  | { readonly type: "test failed"; readonly failure: Failure }
  | {
      readonly type: "file ended";
      readonly cpuMs: number;
      /** The size of the process's output so far. The next file's output starts there. */
      readonly outputBytes: number;
    };

/** Writes synchronously, so that the message arrives even if the process crashes next. */
export function send(message: Message): void {
  writeSync(messagesFd, `${JSON.stringify(message)}\n`);
}
