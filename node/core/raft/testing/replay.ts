// Replays a transcript of any of the three forms, and reports where the output differs.

import { AssertionFailure } from "../../../lib/assert.ts";
import { newRunner as confChangeRunner } from "./conf-change-form.ts";
import { newRunner as interactionRunner } from "./interaction-form.ts";
import { runQuorumCommand } from "./quorum-form.ts";
import { type Command, formatOutput, parseTranscript, TranscriptError } from "./transcript.ts";

export type Form = "interaction" | "quorum" | "confchange";

/** Runs one command of a transcript and returns its output. It keeps its state from one command to the next. */
export type Runner = (command: Command) => string;

export type ReplayResult =
  | { readonly ok: true; readonly commandCount: number }
  | { readonly ok: false; readonly line: number; readonly command: string; readonly problem: string };

/** Returns the form of a file, from the nearest directory that is named after a form. */
export function formOf(path: string): Form | undefined {
  const directory = path
    .split("/")
    .slice(0, -1)
    .findLast((name) => name in runners);
  return directory as Form | undefined;
}

const runners: Readonly<Record<Form, () => Runner>> = {
  interaction: interactionRunner,
  quorum: () => runQuorumCommand,
  confchange: confChangeRunner,
};

export function replay(form: Form, text: string): ReplayResult {
  let commands: Command[];
  try {
    commands = parseTranscript(text);
  } catch (error) {
    return { ok: false, line: 1, command: "", problem: problemOf(error) };
  }
  const run = runners[form]();
  for (const command of commands) {
    let actual: string;
    try {
      actual = run(command);
    } catch (error) {
      return { ok: false, line: command.line, command: command.name, problem: problemOf(error) };
    }
    actual = terminated(actual);
    if (actual !== command.expected) {
      const problem = diffLines(command.expected, actual);
      return { ok: false, line: command.line, command: command.name, problem };
    }
  }
  return { ok: true, commandCount: commands.length };
}

/** Returns the transcript with the actual outputs in place of the expected outputs. The diff must then be reviewed. */
export function rewrite(form: Form, text: string): string {
  const lines = text.split("\n");
  if (lines.at(-1) === "") lines.pop();
  const run = runners[form]();
  const rewritten: string[] = [];
  let copied = 0;
  for (const command of parseTranscript(text)) {
    rewritten.push(...lines.slice(copied, command.outputLines.start));
    rewritten.push(...formatOutput(terminated(run(command))));
    copied = command.outputLines.end;
    if (copied >= lines.length) rewritten.push("");
  }
  rewritten.push(...lines.slice(copied));
  while (rewritten.at(-1) === "") rewritten.pop();
  return `${rewritten.join("\n")}\n`;
}

function terminated(output: string): string {
  return output === "" || output.endsWith("\n") ? output : `${output}\n`;
}

/**
 * Returns the message of an invalid transcript or a failed assertion, for the report. Any other error is a bug in the
 * replay and is thrown again.
 */
function problemOf(error: unknown): string {
  if (error instanceof TranscriptError) return `${error.message}\n`;
  if (error instanceof AssertionFailure) return `assertion failed: ${error.message}\n`;
  throw error;
}

/**
 * Compares the lines by their longest common subsequence. Expected lines are marked with "-", actual ones with "+", and
 * common ones with a space.
 */
export function diffLines(expected: string, actual: string): string {
  const a = expected.split("\n").slice(0, -1);
  const b = actual.split("\n").slice(0, -1);
  const width = b.length + 1;
  const lengths = new Uint32Array((a.length + 1) * width);
  const common = (i: number, j: number): number => lengths[i * width + j] as number;
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      lengths[i * width + j] =
        a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  let text = "";
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      text += `  ${a[i]}\n`;
      i++;
      j++;
    } else if (i < a.length && (j === b.length || common(i + 1, j) >= common(i, j + 1))) {
      text += `- ${a[i++]}\n`;
    } else {
      text += `+ ${b[j++]}\n`;
    }
  }
  return text;
}
