// All output of the plugin goes through these functions, which escape terminal control characters.

import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { plainLine } from "../../node/common/lib.ts";

/** Prints lines on standard output, and respects backpressure. A newline within a line is escaped. */
export async function print(lines: readonly string[]): Promise<void> {
  if (!process.stdout.write(lines.map((line) => `${plainLine(line)}\n`).join("")))
    await once(process.stdout, "drain");
}

/** Prints a value as JSON. Control characters become JSON escapes, so a parser still gets the original text. */
export function printJson(value: unknown): Promise<void> {
  return print(JSON.stringify(value, undefined, 2).split("\n"));
}

/** Prints progress, a warning or an error on standard error. */
export function note(...lines: readonly string[]): void {
  process.stderr.write(lines.map((line) => `${plainLine(line)}\n`).join(""));
}

/** Resolves with the next line of standard input; undefined at its end. */
export async function ask(question: string): Promise<string | undefined> {
  process.stderr.write(plainLine(question));
  let reply: string | undefined;
  for await (const line of createInterface({ input: process.stdin, terminal: false })) {
    reply = line.trim();
    break;
  }
  if (reply === undefined || !process.stdin.isTTY) note("");
  return reply;
}

/** Streams another program's output, and escapes all control characters except line feeds and tabs. */
export async function copyAsText(from: Readable, to: NodeJS.WriteStream): Promise<void> {
  for await (const text of from.setEncoding("utf8")) {
    if (!to.write((text as string).replace(/[^\n\t]+/g, plainLine))) await once(to, "drain");
  }
}
