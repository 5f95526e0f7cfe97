// Commands that the operator runs print their result as one line of JSON, to stdout and to the termination log.

import { existsSync, writeFileSync } from "node:fs";
import { type Flags, UsageError } from "../../common/cli/flags.ts";
import { partialExitCode } from "../../common/cli/program.ts";
import { InterruptedError } from "../../lib/interruption.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import type { CommandResult, Context } from "../command.ts";

const defaultResultFile = "/dev/termination-log";
/** The maximum length of an error message, which keeps the result within Kubernetes' limit for termination messages. */
const messageCharsMax = 3_000;

export type Result = Readonly<Record<string, unknown>>;

/** The limits on the lists in a result, which Kubernetes cuts off after 4,096 bytes. */
export const reportedTimelinesMax = 5;
export const reportedDamageMax = 8;
export const reportedUnverifiedMax = 3;

/** An error whose result has further fields, so that a program need not parse the message. */
export class ResultError extends Error {
  readonly fields: Result;

  constructor(message: string, fields: Result) {
    super(message);
    this.fields = fields;
  }
}

/** Returns the last part of a path or URI, by which a result names a damaged file. */
export function fileNameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export const resultFlag: Flags = {
  "result-file": {
    value: "FILE",
    help: `also write the JSON result to FILE (default: ${defaultResultFile} if it exists)`,
  },
};

export const reportOnlyFlag: Flags = {
  "report-only": {
    variable: "ETCDLIKE_REPORT_ONLY",
    help: "exit with 0 whenever there is a verdict, for a program that reads the JSON result",
  },
};

/** Wraps a command so that it prints its result as JSON, and derives its exit code from that result. */
export function withJsonResult<C extends Context>(work: (context: C) => Promise<Result>) {
  return async (context: C): Promise<CommandResult> => {
    const { given } = context;
    const isReportOnly = given.isSet("report-only");
    const result: Result = await work(context).catch((error: unknown) => {
      if (!(error instanceof Error) || error instanceof UsageError || error instanceof InterruptedError)
        throw error;
      return {
        error: error.message.slice(0, messageCharsMax),
        ...(error instanceof ResultError && error.fields),
      };
    });
    const line = `${plainText(JSON.stringify(result))}\n`;
    const path =
      given.value("result-file") ?? (existsSync(defaultResultFile) ? defaultResultFile : undefined);
    if (path !== undefined) writeFileSync(path, line);
    return { exitCode: exitCodeOf(result, isReportOnly), stdout: line, stderr: "" };
  };
}

function exitCodeOf(result: Result, isReportOnly: boolean): number {
  if ("error" in result) return 1;
  if (isReportOnly) return 0;
  const { isSound, loginProblem } = Object(result["verification"]);
  if (isSound === false || loginProblem !== undefined) return 1;
  return result["isPartial"] === true ? partialExitCode : 0;
}
