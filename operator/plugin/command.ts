// The interface of a plugin command, and a helper that waits for the operator to finish its work.

import { setTimeout as sleep } from "node:timers/promises";
import type { Arguments, Flags } from "../../node/common/cli/flags.ts";
import type { Declaration } from "../../node/common/cli/program.ts";
import { ApiError } from "../kube/client.ts";
import { type Api, explain } from "./api.ts";
import { timeLimitMsOf } from "./flags.ts";
import { note, print, printJson } from "./terminal.ts";
import { durationText } from "./text.ts";

export interface Context {
  readonly api: Api;
  readonly given: Arguments;
  /** The positional arguments after the command's name. */
  readonly words: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  readonly isJson: boolean;
}

export interface Command extends Declaration {
  /** Resolves with the exit code. Rejects with UsageError for wrong arguments, and with an Error for a failure. */
  run(context: Context): Promise<number>;
}

/** Prints `value` with `-o json`, and the lines otherwise. Resolves with exit code 0. */
export async function finish({ isJson }: Context, value: unknown, lines: readonly string[]): Promise<0> {
  await (isJson ? printJson(value) : print(lines));
  return 0;
}

export const waitFlags: Flags = {
  wait: { default: "true", help: "wait for the result, and show progress" },
  timeout: { value: "DURATION", help: "stop waiting after this time; the operator continues (default: 1h)" },
};

const pollMs = 1_000;
const progressRepeatMs = 30_000;

/** Returns the wait timeout; undefined with `--wait=false`. Call it first, so that a bad flag fails before any change. */
export function waitMsOf(given: Arguments): number | undefined {
  const timeoutMs = timeLimitMsOf(given, "timeout") ?? 3_600_000;
  return given.isSet("wait") ? timeoutMs : undefined;
}

/**
 * Reads an object every second until `progressOf` returns undefined, and prints each new progress message. Keeps
 * waiting while the API server is temporarily unavailable. Rejects with an Error after `waitMs`.
 */
export async function waitFor<T>(
  waitMs: number,
  read: () => Promise<T>,
  progressOf: (value: T) => string | undefined,
): Promise<T> {
  const startedMs = performance.now();
  for (let shown = { text: "", atMs: 0 }; ; await sleep(pollMs)) {
    const result = await read().then(
      (value) => ({ value }),
      (error) => {
        if (error instanceof ApiError && error.status < 429) throw error;
        return { failure: `retrying: ${explain(error)}` };
      },
    );
    const text = "value" in result ? progressOf(result.value) : result.failure;
    if (text === undefined && "value" in result) return result.value;
    const atMs = performance.now() - startedMs;
    if (atMs >= waitMs)
      throw new Error(
        `stopped waiting after ${durationText(atMs)} (--timeout), but the operator continues: ${text}`,
      );
    if (text === shown.text && atMs - shown.atMs < progressRepeatMs) continue;
    shown = { text: text ?? "", atMs };
    note(`${durationText(atMs).padStart(5)}  ${text}`);
  }
}
