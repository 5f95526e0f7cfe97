// The command `etcdlike audit who-deleted`, which searches audit logs. It reads only files and connects to no cluster. It
// is tested with written lines here, and with those of real members in test/e2e/observe/audit-log.test.ts.

import { createReadStream } from "node:fs";
import { isatty } from "node:tty";
import { tableText } from "../../common/cli/table.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { describeSystemError } from "../../lib/text/system-errors.ts";
import { type Command, fail, formatFlag, wantsJson } from "../command.ts";
import { Coverage } from "./coverage.ts";
import { oldestFirst } from "./deletion-order.ts";
import { type Deletion, deletionOf } from "./deletions.ts";
import { linesOf } from "./input-lines.ts";
import { isGarbledAuditLine, parseLine } from "./line-parser.ts";

const notFoundExitCode = 3;

export const whoDeleted: Command = {
  synopsis: "KEY [FILE...] [flags]",
  summary: "Lists the requests and lease expiries in audit logs that have deleted KEY, oldest first.",
  details: `Without FILE, it reads standard input. Each member logs only the requests that it has received, so pass the logs of all members.
An input may be compressed with gzip, and may be the JSON export of Docker, the journal or a log agent.
KEY accepts the escapes of the audit log, such as \\xff. The exit code is 3 if no deletion is found.`,
  wordCount: [1, Number.POSITIVE_INFINITY],
  flags: formatFlag,
  async run({ given, words: [word = "", ...paths] }) {
    const isJson = wantsJson(given);
    if (paths.length === 0 && isatty(0))
      fail("expected audit log files after the key, or their lines on standard input");
    const key = keyOfText(word);
    const { deletions, coverage } = await search(key, paths.length === 0 ? ["-"] : paths);
    if (!coverage.hasAuditLines) {
      const [problem = "the input has no audit log lines: is --audit-log-output set?"] =
        coverage.encodingProblems();
      throw new Error(problem);
    }
    const notes = coverage
      .notes()
      .map((note) => `${plainLine(note)}\n`)
      .join("");
    if (deletions.length === 0) {
      const stderr = `${notes}No line records a deletion of ${keyText(key)}.\n`;
      return { exitCode: notFoundExitCode, stdout: "", stderr };
    }
    return {
      exitCode: 0,
      stdout: isJson ? jsonOf(deletions) : tableOf(deletions),
      stderr: notes,
    };
  },
};

interface SearchResult {
  readonly deletions: readonly Deletion[];
  readonly coverage: Coverage;
}

/** The inputs may mix the lines of several members with other output, in any order. */
async function search(key: Uint8Array, paths: readonly string[]): Promise<SearchResult> {
  const coverage = new Coverage();
  const deletions: Deletion[] = [];
  for (const path of paths) {
    const name = path === "-" ? "standard input" : path;
    let lineNumber = 0;
    await forEachLine(path, (text) => {
      lineNumber++;
      if (isGarbledAuditLine(text)) coverage.addInvalidText(name, lineNumber);
      const parsed = parseLine(text);
      coverage.add(parsed);
      const deletion = parsed.kind === "request" ? deletionOf(parsed.line, key) : undefined;
      if (deletion !== undefined) deletions.push(deletion);
    });
    coverage.endInput(name);
  }
  return { deletions: oldestFirst(deletions), coverage };
}

async function forEachLine(path: string, onLine: (text: string) => void): Promise<void> {
  try {
    const input = path === "-" ? process.stdin : createReadStream(path);
    for await (const text of linesOf(input)) onLine(text);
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
