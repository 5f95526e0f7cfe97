// The reporter of `node:test` in the process of a batch. It sends the results to the runner.
import { EventEmitter } from "node:events";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";
import { send } from "./messages.ts";

/** Emits "file" when all results of a file have been sent. */
export const reported = new EventEmitter();

export default async function report(events: AsyncIterable<TestEvent>): Promise<void> {
  /** The names of the current test and of its ancestors. The first is the file. */
  const names: string[] = [];
  for await (const { type, data } of events) {
    if (type === "test:start") {
      names.splice(data.nesting, Infinity, data.name);
    } else if (type === "test:pass" && data.details.type !== "suite") {
      send({ type: data.skip || data.todo ? "test skipped" : "test passed" });
    } else if (type === "test:fail" && !isOnlyFromSubtests(data.details.error)) {
      const name = names.slice(1, data.nesting + 1).join(" > ") || "outside a test";
      send({ type: "test failed", failure: { name, error: textOf(data.details.error) } });
    } else if (type === "test:diagnostic" && data.nesting > 0) {
      console.log(data.message);
    } else if (type === "test:diagnostic" && data.message.startsWith("Error: ")) {
      // Node reports an uncaught error that belongs to no running test only when the process exits.
      send({ type: "test failed", failure: { name: "outside a test", error: data.message } });
    }
    if ((type === "test:pass" || type === "test:fail") && data.nesting === 0) reported.emit("file");
  }
}

const isOnlyFromSubtests = (error: Error): boolean =>
  "failureType" in error && error.failureType === "subtestsFailed";

/** Node wraps the value that a test has thrown. The frames of its own test runner say nothing about the failure. */
function textOf({ cause, message }: Error): string {
  const text = typeof cause === "string" ? cause : cause === undefined ? message : inspect(cause);
  return text.replaceAll(/\n +at .*node:(internal\/|async_hooks)\S*/g, "");
}
