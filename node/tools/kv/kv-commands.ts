// The commands `put`, `get`, `del` and `watch`, with etcdctl's output and its most common flags. They use only etcd's
// API. test/e2e/kv-commands.test.ts compares them with etcdctl.

import { buffer } from "node:stream/consumers";
import type { Flags } from "../../common/cli/flags.ts";
import { rangeOf, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { firstResponding, type MethodOf } from "../../common/etcd-client/member-client.ts";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import { type Command, type CommandResult, type Context, fail, printed } from "../command.ts";
import { localConnectionFlags, shortTimeoutMs, withMembers } from "../connection.ts";
import { eventLines, goJson, joinLines, kvLines, type Line, watchJson } from "./kv-output.ts";
import { resumingWatch } from "./resuming-watch.ts";

const commonFlags: Flags = {
  "write-out": {
    value: "simple|json",
    short: "w",
    default: "simple",
    variable: "ETCDCTL_WRITE_OUT",
    help: "output format",
  },
  ...localConnectionFlags,
};
const prefixFlag: Flags = { prefix: { help: "select all keys that start with KEY" } };
const rangeFlags: Flags = { ...prefixFlag, "from-key": { help: "select KEY and all keys after it" } };
const prevKvFlag: Flags = { "prev-kv": { help: "also print the previous key and value" } };

export const put: Command = {
  synopsis: "KEY [VALUE] [flags]",
  summary: "Sets the value of a key.",
  details:
    'Without VALUE, reads the value from standard input. Put "--" before a key or value that starts with "-".',
  wordCount: [1, 2],
  flags: { ...prevKvFlag, ...commonFlags },
  async run(context) {
    const [key = "", text] = context.words;
    const value = text === undefined ? await buffer(process.stdin) : utf8(text);
    if (text === undefined && value.length === 0)
      fail('put needs a value as an argument or on standard input, got none; pass "" for an empty value');
    const request = codecs.PutRequest.create({
      key: utf8(key),
      value,
      prevKv: context.given.isSet("prev-kv"),
    });
    return sendAndPrint(context, services.kv.put, request, ({ prevKv }) => ["OK", ...kvLines(prevKv)]);
  },
};

export const get: Command = {
  synopsis: "KEY [RANGE_END] [flags]",
  summary: "Prints a key or a range of keys, with their values.",
  details:
    "A range excludes RANGE_END. Control characters are escaped on a terminal, but not in a pipe or a file.",
  wordCount: [1, 2],
  flags: {
    ...rangeFlags,
    rev: { value: "N", help: "read at this revision (default: the current one)" },
    limit: { value: "N", help: "print at most N keys (default: all)" },
    "keys-only": { help: "leave out the values" },
    "print-value-only": { help: "leave out the keys" },
    ...commonFlags,
  },
  async run(context) {
    const { given } = context;
    const isValueOnly = given.isSet("print-value-only");
    if (isValueOnly && isJson(context)) fail('--print-value-only needs --write-out=simple, not "json"');
    const request = codecs.RangeRequest.create({
      ...selectedRange(context),
      revision: given.integer("rev", 0) ?? 0,
      limit: given.integer("limit", 0) ?? 0,
      keysOnly: given.isSet("keys-only"),
    });
    return sendAndPrint(context, services.kv.range, request, ({ kvs }) =>
      isValueOnly ? kvs.map(({ value }) => value) : kvs.flatMap(kvLines),
    );
  },
};

export const del: Command = {
  synopsis: "KEY [RANGE_END --range] [flags]",
  summary: "Deletes a key or a range of keys, and prints how many it deleted.",
  wordCount: [1, 2],
  flags: {
    ...rangeFlags,
    range: { help: "confirm that the two arguments are a range, and not two keys" },
    ...prevKvFlag,
    ...commonFlags,
  },
  async run(context) {
    const { given, words } = context;
    const request = { ...selectedRange(context), prevKv: given.isSet("prev-kv") };
    if (words.length === 2 && !given.isSet("range"))
      fail(`this would delete all keys from "${words[0]}" up to "${words[1]}"; pass --range to confirm`);
    return sendAndPrint(context, services.kv.deleteRange, request, ({ deleted, prevKvs }) => [
      String(deleted),
      ...prevKvs.flatMap(kvLines),
    ]);
  },
};

export const watch: Command = {
  synopsis: "KEY [RANGE_END] [flags]",
  summary: "Prints the changes to a key or a range of keys, until it is interrupted.",
  details: "If the connection is lost, it reconnects and continues after the last event.",
  wordCount: [1, 2],
  flags: {
    ...prefixFlag,
    rev: { value: "N", help: "start at this revision (default: the next one)" },
    ...prevKvFlag,
    ...commonFlags,
  },
  async run(context) {
    const { given, write } = context;
    // etcdctl runs the words after "--" for each event, so they must not be mistaken for RANGE_END.
    if (given.rest?.length === 1 && context.words.length === 2)
      fail(`watch cannot run a command for each event, got "${given.rest[0]}"; use etcdctl for that`);
    const linesOf = isJson(context) ? watchJson : eventLines;
    const request = codecs.WatchCreateRequest.create({
      ...selectedRange(context),
      startRevision: given.integer("rev", 0) ?? 0,
      prevKv: given.isSet("prev-kv"),
    });
    const warn = ({ message }: Error) => write(2, `Warning: ${message}; reconnecting\n`);
    for await (const response of resumingWatch(await withMembers(context), request, warn)) {
      const hasReader = write(1, joinLines([linesOf(response)].flat()));
      if (!hasReader) break;
      if (response.compactRevision > 0)
        throw new Error(
          `the watch was canceled: revisions before ${response.compactRevision} have been compacted`,
        );
      if (response.canceled) throw new Error(`the watch was canceled: ${response.cancelReason}`);
    }
    return printed();
  },
};

function selectedRange({ given, words: [first = "", end] }: Context) {
  const key = utf8(first);
  const flag = given.oneOf("prefix", "from-key");
  if (flag === undefined) return { key, rangeEnd: utf8(end ?? "") };
  if (end !== undefined) fail(`--${flag} takes one key, got "${first}" and "${end}"`);
  return rangeOf(flag === "prefix" ? spanOfPrefix(key) : { start: key, end: undefined });
}

function isJson({ given }: Context): boolean {
  return given.choice("write-out", ["simple", "json"]) === "json";
}

async function sendAndPrint<Request, Response>(
  context: Context,
  method: MethodOf<Request, Response>,
  request: Request,
  simpleLines: (response: Response) => readonly Line[],
): Promise<CommandResult> {
  const linesOf = isJson(context) ? (response: Response) => [goJson(response)] : simpleLines;
  const connection = await withMembers(context);
  const timeoutMs = shortTimeoutMs(connection);
  // A read chooses the endpoint, because a write that timed out may have been applied and must not be sent again.
  const { client } = await firstResponding(connection, async (one) => {
    if (connection.endpoints.length > 1)
      await one.call(services.cluster.memberList, { linearizable: true }, timeoutMs);
  });
  const response = await client.call(method, request, timeoutMs).finally(() => client.close());
  context.write(1, joinLines(linesOf(response)));
  return printed();
}
