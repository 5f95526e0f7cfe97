// The commands `put`, `get`, `del` and `watch`, with etcdctl's output and flags. They use only etcd's
// API. test/e2e/kv-commands.test.ts compares them with etcdctl.

import { buffer } from "node:stream/consumers";
import type { Flags } from "../../common/cli/flags.ts";
import { rangeOf, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { firstResponding, type MethodOf } from "../../common/etcd-client/member-client.ts";
import { utf8 } from "../../lib/bytes.ts";
import { type LeaseId, leaseId } from "../../lib/ids.ts";
import { closedPipeExitCode } from "../../observe/command-output.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import { type Command, type CommandResult, type Context, fail, printed } from "../command.ts";
import {
  localConnectionFlags,
  rejectUnsupported,
  shortTimeoutMs,
  withMembers,
  withVariable,
} from "../connection.ts";
import { countFields, eventLines, goJson, joinLines, kvLines, type Line, watchJson } from "./kv-output.ts";
import { OutputQueue } from "./output-queue.ts";
import { resumingWatch } from "./resuming-watch.ts";

const writeOut = { value: "simple|json", short: "w", default: "simple", help: "output format" };
const commonFlags: Flags = {
  "write-out": withVariable("write-out", writeOut),
  hex: withVariable("hex", { help: "print each byte of keys and values as \\xNN" }),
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
  takesData: true,
  flags: {
    lease: { value: "ID", help: "attach the key to this lease, whose ID is hexadecimal" },
    "ignore-lease": { help: "keep the key's lease" },
    "ignore-value": { help: "keep the key's value" },
    ...prevKvFlag,
    ...commonFlags,
  },
  async run(context) {
    const { given } = context;
    const [key = "", text] = context.words;
    const ignoreValue = given.isSet("ignore-value");
    if (ignoreValue && text !== undefined) fail(`--ignore-value takes no value, got "${text}"`);
    const isPiped = text === undefined && !ignoreValue;
    const request = codecs.PutRequest.create({
      key: utf8(key),
      lease: leaseOf(context),
      prevKv: given.isSet("prev-kv"),
      ignoreLease: given.isSet("ignore-lease"),
      ignoreValue,
      value: isPiped ? await buffer(process.stdin) : utf8(text ?? ""),
    });
    if (isPiped && request.value.length === 0)
      fail('put needs a value as an argument or on standard input, got none; pass "" for an empty value');
    return sendAndPrint(context, services.kv.put, request, ({ prevKv }) => ["OK", ...kvLines(prevKv)]);
  },
};

/** An empty ID, as from an unset variable, is rejected: the key would never expire. */
function leaseOf({ given }: Context): LeaseId {
  const text = given.text("lease") ?? "0";
  const id = /^-?[\da-f]+$/i.test(text) ? BigInt(text.replace(/^-?/, "0x")) : undefined;
  if (id !== undefined && id < 2n ** 63n) return leaseId(text.startsWith("-") ? -id : id);
  return fail(`--lease must be a hexadecimal lease ID, as "etcdctl lease grant" prints it, not "${text}"`);
}

/** The names are in the order of the API's enums. */
const sortTargets = ["KEY", "VERSION", "CREATE", "MODIFY", "VALUE"];
const sortOrders = ["", "ASCEND", "DESCEND"];

export const get: Command = {
  synopsis: "KEY [RANGE_END] [flags]",
  summary: "Prints a key or a range of keys, with their values.",
  details:
    "A range excludes RANGE_END. Control characters are escaped on a terminal, but not in a pipe or a file.",
  wordCount: [1, 2],
  takesData: true,
  flags: {
    ...rangeFlags,
    rev: { value: "N", help: "read at this revision (default: the current one)" },
    limit: { value: "N", help: "print at most N keys (default: all)" },
    "keys-only": { help: "leave out the values" },
    "print-value-only": { help: "leave out the keys" },
    "count-only": { help: "print only the number of keys; also accepts --write-out=fields" },
    "sort-by": { value: "FIELD", help: `sort by ${sortTargets.join(", ")} (default: KEY)` },
    order: { value: "ASCEND|DESCEND", help: "sort order (default: ASCEND)" },
    consistency: { value: "l|s", default: "l", help: "linearizable, or serializable, which needs no quorum" },
    "min-create-rev": { value: "N", help: "leave out keys that were created before this revision" },
    "max-create-rev": { value: "N", help: "leave out keys that were created after this revision" },
    "min-mod-rev": { value: "N", help: "leave out keys that were last changed before this revision" },
    "max-mod-rev": { value: "N", help: "leave out keys that were last changed after this revision" },
    stream: { help: "" },
    ...commonFlags,
  },
  async run(context) {
    const { given } = context;
    rejectUnsupported(given, ["stream"]);
    const isValueOnly = given.isSet("print-value-only");
    if (isValueOnly && isJson(context)) fail('--print-value-only needs --write-out=simple, not "json"');
    for (const other of ["keys-only", "print-value-only"]) given.oneOf("count-only", other);
    const number = (name: string) => given.integer(name, 0) ?? 0;
    const position = (name: string, names: readonly string[]) =>
      given.parsed(name, names.filter(Boolean).join(" or "), (text) =>
        names.includes(text.toUpperCase()) ? names.indexOf(text.toUpperCase()) : undefined,
      ) ?? 0;
    const request = codecs.RangeRequest.create({
      ...selectedRange(context),
      revision: number("rev"),
      limit: number("limit"),
      keysOnly: given.isSet("keys-only"),
      countOnly: given.isSet("count-only"),
      sortTarget: position("sort-by", sortTargets),
      sortOrder: position("order", sortOrders),
      serializable: isSerializable(context),
      minCreateRevision: number("min-create-rev"),
      maxCreateRevision: number("max-create-rev"),
      minModRevision: number("min-mod-rev"),
      maxModRevision: number("max-mod-rev"),
    });
    return sendAndPrint(context, services.kv.range, request, (response) => {
      if (request.countOnly)
        return hasFields(context) ? countFields(response, given.isSet("hex")) : [String(response.count)];
      return isValueOnly ? response.kvs.map(({ value }) => value) : response.kvs.flatMap(kvLines);
    });
  },
};

export const del: Command = {
  synopsis: "KEY [RANGE_END --range] [flags]",
  summary: "Deletes a key or a range of keys, and prints how many it deleted.",
  wordCount: [1, 2],
  takesData: true,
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

const unsupportedByWatch: Flags = {
  interactive: { short: "i", help: "" },
  "progress-notify": { help: "" },
  "watch-key": withVariable("watch-key", { value: "KEY", help: "" }),
  "watch-range-end": withVariable("watch-range-end", { value: "KEY", help: "" }),
};

export const watch: Command = {
  synopsis: "KEY [RANGE_END] [flags]",
  summary: "Prints the changes to a key or a range of keys, until it is interrupted.",
  details: "If the connection is lost, it reconnects and continues after the last event.",
  wordCount: [1, 2],
  takesData: true,
  flags: {
    ...prefixFlag,
    rev: { value: "N", help: "start at this revision (default: the next one)" },
    ...unsupportedByWatch,
    ...prevKvFlag,
    ...commonFlags,
  },
  async run(context) {
    const { given, write } = context;
    rejectUnsupported(given, Object.keys(unsupportedByWatch));
    // etcdctl runs the words after "--" for each event, so they must not be mistaken for RANGE_END.
    if (given.rest?.length === 1 && context.words.length === 2)
      fail(`watch cannot run a command for each event, got "${given.rest[0]}"; use etcdctl for that`);
    const linesOf = isJson(context) ? watchJson : eventLines;
    const isHex = given.isSet("hex");
    const request = codecs.WatchCreateRequest.create({
      ...selectedRange(context),
      startRevision: given.integer("rev", 0) ?? 0,
      prevKv: given.isSet("prev-kv"),
    });
    const warn = ({ message }: Error) => write(2, `Warning: ${message}; reconnecting\n`);
    const output = new OutputQueue(context);
    try {
      for await (const response of resumingWatch(await withMembers(context), request, {
        output,
        onLost: warn,
      })) {
        output.push(joinLines([linesOf(response)].flat(), isHex));
        if (response.compactRevision > 0)
          throw new Error(
            `the watch was canceled: revisions before ${response.compactRevision} have been compacted`,
          );
        if (response.canceled) throw new Error(`the watch was canceled: ${response.cancelReason}`);
      }
    } finally {
      await output.finish();
    }
    // Only the end of its output ends a watch without an error.
    return { ...printed(), exitCode: closedPipeExitCode };
  },
};

function selectedRange({ given, words: [first = "", end] }: Context) {
  const key = utf8(first);
  const flag = given.oneOf("prefix", "from-key");
  if (flag === undefined) return { key, rangeEnd: utf8(end ?? "") };
  if (end !== undefined) fail(`--${flag} takes one key, got "${first}" and "${end}"`);
  return rangeOf(flag === "prefix" ? spanOfPrefix(key) : { start: key, end: undefined });
}

function isJson(context: Context): boolean {
  return !hasFields(context) && context.given.choice("write-out", ["simple", "json"]) === "json";
}

/** etcdctl prints a count only in this format, so scripts ask for it. */
function hasFields({ given }: Context): boolean {
  return given.isSet("count-only") && given.text("write-out") === "fields";
}

function isSerializable({ given }: Context): boolean {
  return given.choice("consistency", ["l", "s"]) === "s";
}

async function sendAndPrint<Request, Response>(
  context: Context,
  method: MethodOf<Request, Response>,
  request: Request,
  simpleLines: (response: Response) => readonly Line[],
): Promise<CommandResult> {
  const linesOf = isJson(context) ? (response: Response) => [goJson(response)] : simpleLines;
  const isHex = context.given.isSet("hex");
  const connection = await withMembers(context);
  const timeoutMs = shortTimeoutMs(connection);
  // A read chooses the endpoint, because a write that timed out may have been applied and must not be sent again.
  const { client } = await firstResponding(connection, async (one) => {
    if (connection.endpoints.length > 1)
      await one.call(services.cluster.memberList, { linearizable: !isSerializable(context) }, timeoutMs);
  });
  const response = await client.call(method, request, timeoutMs).finally(() => client.close());
  context.write(1, joinLines(linesOf(response), isHex));
  return printed();
}
