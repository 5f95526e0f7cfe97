// The command `etcdlike audit who-deleted`, which searches audit logs. It reads only files and connects to no cluster. It
// is tested with written lines here, and with those of real members in test/e2e/observe/audit-log.test.ts.

import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { isatty } from "node:tty";
import { tableText } from "../../common/cli/table.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { describeSystemError } from "../../lib/text/system-errors.ts";
import { type Command, fail, formatFlag, wantsJson } from "../command.ts";
import { type Deletion, DeletionFinder } from "./deletions.ts";

const notFoundExitCode = 3;

export const whoDeleted: Command = {
  synopsis: "KEY [FILE...] [flags]",
  summary: "Lists the requests and lease expiries in audit logs that have deleted KEY, oldest first.",
  details: `Without FILE, it reads standard input. Each member logs only the requests that it has received, so pass the logs of all members.
KEY accepts the escapes of the audit log, such as \\xff. The exit code is 3 if no deletion is found.`,
  wordCount: [1, Number.POSITIVE_INFINITY],
  flags: formatFlag,
  async run({ given, words: [word = "", ...paths] }) {
    const isJson = wantsJson(given);
    if (paths.length === 0 && isatty(0))
      fail("expected audit log files after the key, or their lines on standard input");
    const key = keyOfText(word);
    const finder = new DeletionFinder(key);
    for (const path of paths.length === 0 ? ["-"] : paths) await readInto(finder, path);
    if (finder.lineCount === 0)
      throw new Error("the input has no audit log lines: is --audit-log-output set?");
    const deletions = finder.deletions();
    if (deletions.length === 0) {
      const stderr = `${coverageOf(finder)}No line records a deletion of ${keyText(key)}.\n`;
      return { exitCode: notFoundExitCode, stdout: "", stderr };
    }
    return {
      exitCode: 0,
      stdout: isJson ? jsonOf(deletions) : tableOf(deletions),
      stderr: coverageOf(finder),
    };
  },
};

async function readInto(finder: DeletionFinder, path: string): Promise<void> {
  try {
    const input = path === "-" ? process.stdin : createReadStream(path);
    for await (const line of createInterface({ input })) finder.add(line);
  } catch (cause) {
    throw new Error(`cannot read ${path}: ${describeSystemError(cause)}`, { cause });
  }
}

function tableOf(deletions: readonly Deletion[]): string {
  const rows = deletions.map(({ line: { ts, revision, user, remote, member, method }, effect }) => [
    ts,
    revision,
    user || undefined,
    remote || undefined,
    member,
    method,
    effect,
  ]);
  return tableText([["TIME", "REVISION", "USER", "CLIENT", "MEMBER", "METHOD", "EFFECT"], ...rows]);
}

function jsonOf(deletions: readonly Deletion[]): string {
  return deletions.map(({ line, effect }) => `${JSON.stringify({ ...line, effect })}\n`).join("");
}

/** Says which members and times were searched, because a deletion outside of them cannot be found. */
function coverageOf({ spans, damagedCount, hasDroppedLines }: DeletionFinder): string {
  const notes = [...spans]
    .sort()
    .map(([member, { first, last }]) => `Searched ${member} from ${first} to ${last}.`);
  if (damagedCount > 0) notes.push(`Warning: skipped incomplete audit log lines: ${damagedCount}.`);
  if (hasDroppedLines)
    notes.push("Warning: a member has dropped audit log lines, so a deletion may be missing.");
  return notes.map((note) => `${plainLine(note)}\n`).join("");
}
