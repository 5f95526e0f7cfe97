// The commands `etcdlike usage` and `etcdlike top`, which print the responses of the Usage service. They are tested against
// real members in test/e2e/usage.

import type { Arguments } from "../../common/cli/flags.ts";
import { partialExitCode } from "../../common/cli/program.ts";
import { firstResponding, MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { bytesOfString } from "../../lib/text/go-string.ts";
import { keyOfText } from "../../lib/text/key-text.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import { type ChildrenResponse, ChildrenView } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { topLimits } from "../../wire/top-lists.ts";
import { type Command, fail, formatFlag, wantsJson } from "../command.ts";
import { localConnectionFlags, shortTimeoutMs, withMembers } from "../connection.ts";
import { clusterTop } from "./cluster-top.ts";
import {
  byKeyOutput,
  bySizeOutput,
  jsonLine,
  type Output,
  onlyPrefixOf,
  searchOutput,
  topOutput,
} from "./usage-output.ts";

const pageRowsMax = 1000;
const rowLimits = { usual: 20, max: 100_000 };
/** Limits the descent through prefixes with a single child, because each level costs another scan. */
const skippedLevelsMax = 8;
/** A scan takes seconds for each million versions, and may wait for other scans. */
const scanTimeoutMs = 3_600_000;

type Query = (client: MemberClient) => Promise<{ readonly output: Output; readonly more: boolean }>;

export const usage: Command = {
  synopsis: "[PREFIX] [--search TEXT | --glob PATTERN] [flags]",
  summary: "Lists the key counts and sizes of the prefixes below PREFIX, or searches the keys below it.",
  details: `The member does the work, and covers only the keys that the user may read. etcd does not support this.
Keys are printed with backslashes, control characters and invalid UTF-8 escaped. PREFIX, CHAR and TEXT accept these escapes.`,
  wordCount: [0, 1],
  flags: {
    sort: {
      value: "size|key",
      default: "size",
      help: "largest first, with a total and the largest keys at any depth; or in key order",
    },
    separator: { value: "CHAR", default: "/", help: "the byte that ends a prefix" },
    search: { value: "TEXT", help: "list the keys that contain TEXT" },
    glob: {
      value: "PATTERN",
      help: "list the keys that match: * matches any bytes, ? matches one, and \\ escapes the next",
    },
    limit: {
      value: "N",
      help: "the most rows: up to 1000 by size, and otherwise up to 100000 (default: 20)",
    },
    ...formatFlag,
    ...localConnectionFlags,
  },
  async run(context) {
    const { given, words } = context;
    const print = printerOf(given);
    const query = queryOf(given, words);
    const connection = await withMembers(context);
    // Find a responsive member with a short request first, because the scan itself has a long deadline.
    const probe = { prefix: emptyBytes, pattern: emptyBytes, isGlob: false, limit: 1, startKey: emptyBytes };
    const { client } = await firstResponding(connection, (one) =>
      one.call(services.usage.search, probe, shortTimeoutMs(connection)).catch(throwWithHint),
    );
    const { output, more } = await query(client).finally(() => client.close());
    const stderr = more ? "The list was cut off. Raise --limit, or use a longer prefix.\n" : "";
    return { exitCode: 0, stdout: print(output), stderr };
  },
};

export const top: Command = {
  synopsis: "[--cluster] [flags]",
  summary: "Lists the busiest clients, prefixes and keys of the last four to five minutes.",
  details: `Also lists the largest written values and the slow watchers. Each member counts the requests that it receives, so name all
members or pass --cluster. The exit code is 3 if only some members respond. etcd does not support this.

A user without the root role sees only the keys that it may read, and its own requests and watchers.`,
  wordCount: [0, 0],
  flags: {
    limit: { value: "N", help: "the most rows of each list, up to 100 (default: 10)" },
    ...formatFlag,
    ...localConnectionFlags,
  },
  async run(context) {
    const { given } = context;
    const print = printerOf(given);
    const limit = limitOf(given, topLimits);
    const connection = await withMembers(context);
    const clients = connection.endpoints.map((endpoint) => new MemberClient(endpoint, connection.access));
    const found = await clusterTop(clients, limit, shortTimeoutMs(connection))
      .catch(throwWithHint)
      .finally(() => clients.map((client) => client.close()));
    const warnings = found.failures.map(
      ({ error }) => `Warning: a member's requests are missing: ${plainLine(withHint(error).message)}\n`,
    );
    const exitCode = warnings.length === 0 ? 0 : partialExitCode;
    return { exitCode, stdout: print(topOutput(found)), stderr: warnings.join("") };
  },
};

function queryOf(given: Arguments, words: readonly string[]): Query {
  const prefix = keyOfText(words[0] ?? "");
  if (given.has("search") || given.has("glob")) return searchOf(given, prefix);
  const separator = keyOfText(given.text("separator") ?? "");
  if (separator.length !== 1) fail(`--separator must be one byte, not "${given.text("separator")}"`);
  const sort = given.choice("sort", ["size", "key"]) ?? "size";
  const view = sort === "size" ? ChildrenView.BY_SIZE : ChildrenView.BY_KEY;
  const limit = limitOf(given, sort === "size" ? { ...rowLimits, max: pageRowsMax } : rowLimits);
  return async (client) => {
    const read = (page: PageRequest, parent = prefix) =>
      client.call(services.usage.children, { prefix: parent, separator, view, ...page }, scanTimeoutMs);
    let quotas: ChildrenResponse["quotas"] | undefined;
    for (let parent = prefix, level = 0; sort === "size"; level++) {
      const response = await read({ limit, startKey: emptyBytes }, parent);
      quotas ??= response.quotas;
      const only = wantsJson(given) || level === skippedLevelsMax ? undefined : onlyPrefixOf(response);
      if (only === undefined) return { output: bySizeOutput({ ...response, quotas }), more: false };
      parent = only;
    }
    const { rows, more } = await collect(limit, read, ({ children }) => children);
    return { output: byKeyOutput(rows, more), more };
  };
}

function searchOf(given: Arguments, prefix: Uint8Array): Query {
  const isGlob = given.oneOf("search", "glob", "sort", "separator") === "glob";
  const pattern = isGlob ? bytesOfString(given.text("glob") ?? "") : keyOfText(given.text("search") ?? "");
  const limit = limitOf(given, rowLimits);
  return async (client) => {
    const read = (page: PageRequest) =>
      client.call(services.usage.search, { prefix, pattern, isGlob, ...page }, scanTimeoutMs);
    const { rows, more } = await collect(limit, read, ({ keys }) => keys);
    return { output: searchOutput(rows, more), more };
  };
}

interface PageRequest {
  readonly limit: number;
  readonly startKey: Uint8Array;
}

/** Reads pages until it has `limit` rows and knows whether there are more. */
async function collect<Page extends { readonly nextKey: Uint8Array }, Row>(
  limit: number,
  read: (request: PageRequest) => Promise<Page>,
  rowsOf: (page: Page) => readonly Row[],
): Promise<{ readonly rows: readonly Row[]; readonly more: boolean }> {
  const rows: Row[] = [];
  let startKey: Uint8Array = emptyBytes;
  do {
    const page = await read({ limit: Math.min(pageRowsMax, limit + 1 - rows.length), startKey });
    rows.push(...rowsOf(page));
    startKey = page.nextKey;
  } while (startKey.length > 0 && rows.length <= limit);
  return { rows: rows.slice(0, limit), more: rows.length > limit };
}

function withHint(error: Error): Error {
  if (error instanceof RequestError && error.status === "UNIMPLEMENTED") {
    error.message = `${error.message}. The member is etcd, and this command needs etcdlike's Usage service`;
  }
  return error;
}

function throwWithHint(error: Error): never {
  throw withHint(error);
}

function printerOf(given: Arguments): (output: Output) => string {
  return wantsJson(given) ? jsonLine : ({ table }) => table;
}

function limitOf(given: Arguments, { usual, max }: { readonly usual: number; readonly max: number }): number {
  return given.integer("limit", 1, max) ?? usual;
}
