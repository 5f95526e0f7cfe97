// The commands `etcdlike audit who-changed` and `who-deleted`, which search audit logs. They are tested with written lines
// here, and with those of real members in test/e2e/observe/audit-log.test.ts.

import { createReadStream } from "node:fs";
import { isatty } from "node:tty";
import { tableText } from "../../common/cli/table.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { describeSystemError } from "../../lib/text/system-errors.ts";
import { type Command, type CommandResult, type Context, fail, formatFlag, wantsJson } from "../command.ts";
import { ChangeList } from "./change-list.ts";
import { type Change, changesOf, type Query, rangeOf } from "./changes.ts";
import { Coverage } from "./coverage.ts";
import { piecesOf } from "./input-text.ts";
import { LineFinder } from "./line-finder.ts";

const exitCodes = { found: 0, notFound: 3, inconclusive: 4 } as const;

const declaration = {
  synopsis: "KEY [FILE...] [flags]",
  details: `Without FILE, it reads standard input. Each member logs only the requests that it has received, so pass the logs of all members.
An input may be any JSON export that contains the lines, and may be compressed with gzip. KEY accepts the escapes of the audit log, such as \\xff.
The exit code is 0 if a line proves a change, 3 if there is none, and 4 if none is proven but the input cannot rule one out.`,
  wordCount: [1, Number.POSITIVE_INFINITY],
  flags: { prefix: { help: "search for all keys that begin with KEY" }, ...formatFlag },
} as const;

export const whoChanged: Command = {
  ...declaration,
  summary: "Lists the requests and lease expiries in audit logs that have put or deleted KEY, oldest first.",
  run: (context) => run(context, "change"),
};

export const whoDeleted: Command = {
  ...declaration,
  summary: "Lists the requests and lease expiries in audit logs that have deleted KEY, oldest first.",
  run: (context) => run(context, "deletion"),
};

async function run(
  { given, words: [word = "", ...paths] }: Context,
  wanted: "change" | "deletion",
): Promise<CommandResult> {
  const format = wantsJson(given) ? jsonOf : tableOf;
  if (paths.length === 0 && isatty(0))
    fail("expected audit log files after the key, or their lines on standard input");
  const [key, isPrefix] = [keyOfText(word), given.isSet("prefix")];
  const query = { range: rangeOf(key, isPrefix), isPrefix, includesPuts: wanted === "change" };
  const { list, coverage } = await search(query, paths.length === 0 ? ["-"] : paths);
  if (!coverage.hasAuditLines) {
    throw new Error(
      coverage.firstUnreadPart ??
        "found no audit log lines in the input: check --audit-log-output and --audit-log-prefixes, and that the input is text or gzip",
    );
  }
  const changes = list.oldestFirst();
  const { omittedUntil } = list;
  const isRuledOut = changes.length === 0 && omittedUntil === undefined && coverage.isComplete;
  const subject = `a ${wanted} of ${isPrefix ? "a key with the prefix " : ""}${keyText(key)}`;
  const notes = [...coverage.notes()];
  if (omittedUntil !== undefined)
    notes.push(`Warning: there are too many rows, so those up to ${omittedUntil} are left out.`);
  if (isRuledOut) notes.push(`No line records ${subject}.`);
  else if (!list.hasProof) notes.push(`The input neither proves nor rules out ${subject}.`);
  const unproven = isRuledOut ? exitCodes.notFound : exitCodes.inconclusive;
  return {
    exitCode: list.hasProof ? exitCodes.found : unproven,
    stdout: changes.length === 0 ? "" : format(changes, query),
    stderr: notes.map((note) => `${plainLine(note)}\n`).join(""),
  };
}

/** The inputs may mix the lines of several members with other output, in any order. */
async function search(query: Query, paths: readonly string[]) {
  const coverage = new Coverage(query.range);
  const list = new ChangeList();
  for (const path of paths) {
    const finder = new LineFinder((finding, lineNumber) => {
      coverage.add(finding, lineNumber);
      if (finding.kind === "request") list.add(finding.line, changesOf(finding.line, query));
    });
    let isEmpty = true;
    for await (const piece of textOf(path)) {
      isEmpty &&= piece.trim() === "";
      finder.write(piece);
    }
    finder.end();
    coverage.endInput(path === "-" ? "standard input" : path, { isEmpty });
  }
  return { list, coverage };
}

async function* textOf(path: string): AsyncIterable<string> {
  try {
    yield* piecesOf(path === "-" ? process.stdin : createReadStream(path));
  } catch (cause) {
    throw new Error(`cannot read ${path}: ${describeSystemError(cause)}`, { cause });
  }
}

function tableOf(changes: readonly Change[], { isPrefix }: Query): string {
  const keyCell = (text: string | undefined) => (isPrefix ? [text] : []);
  const rows = changes.map(({ line: { ts, revision, user, remote, member, method }, operation, effect }) => [
    ts,
    revision,
    user || undefined,
    remote || undefined,
    member,
    method,
    ...keyCell(operation?.key),
    effect,
  ]);
  const head = ["TIME", "REVISION", "USER", "CLIENT", "MEMBER", "METHOD", ...keyCell("KEY"), "EFFECT"];
  return tableText([head, ...rows]);
}

/** With a prefix, a line has a row for each of its operations, so each row lists only its own. */
function jsonOf(changes: readonly Change[], { isPrefix }: Query): string {
  const rows = changes.map(({ line, operation, effect }) =>
    isPrefix ? { ...line, keys: operation === undefined ? [] : [operation], effect } : { ...line, effect },
  );
  return rows.map((row) => `${JSON.stringify(row)}\n`).join("");
}
