// The commands `etcdlike usage` and `etcdlike top`, which print the responses of the Usage service. They are tested against
// real members in test/e2e/usage.

import { firstResponding, MemberClient, RequestError } from "../common/etcd-client/member-client.ts";
import type { Environment } from "../config/sources.ts";
import { emptyBytes } from "../lib/bytes.ts";
import { bytesOfString } from "../lib/text/go-string.ts";
import { keyOfText } from "../lib/text/key-text.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import { clusterTop } from "../tools/usage/cluster-top.ts";
import { ChildrenView } from "../wire/rpc.ts";
import { services } from "../wire/services.ts";
import { topLimits } from "../wire/top-lists.ts";
import { connectionOf, shortTimeoutMs, withMembers } from "./connection-flags.ts";
import { type OfflineArguments, OfflineUsageError, readOfflineArguments } from "./offline-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";
import { failureOf } from "./terminal.ts";
import { topFlags, topHelp, usageFlags, usageHelp } from "./usage-flags.ts";
import { byKeyOutput, bySizeOutput, jsonLine, type Output, searchOutput, topOutput } from "./usage-output.ts";

const someMembersMissing = 3;
const pageRowsMax = 1000;
const rowLimits = { usual: 20, max: 100_000 };
/** A scan takes seconds for each million versions, and may wait for other scans. */
const scanTimeoutMs = 3_600_000;

type Query = (client: MemberClient) => Promise<{ readonly output: Output; readonly more: boolean }>;

/** `argv` holds the arguments after the word "usage". */
export async function runUsage(argv: readonly string[], environment: Environment): Promise<CommandResult> {
  try {
    const given = readOfflineArguments(argv, usageFlags);
    const print = printerOf(given);
    const query = queryOf(given);
    const connection = await withMembers(connectionOf(given, environment));
    // A short request finds a member that responds, because the scan itself has a long deadline.
    const probe = { prefix: emptyBytes, pattern: emptyBytes, isGlob: false, limit: 1, startKey: emptyBytes };
    const { client } = await firstResponding(connection, (one) =>
      one.call(services.usage.search, probe, shortTimeoutMs(connection)).catch(throwExplained),
    );
    const { output, more } = await query(client).finally(() => client.close());
    const stderr = more ? "The list was cut off. Raise --limit, or use a longer prefix.\n" : "";
    return { exitCode: 0, stdout: print(output), stderr };
  } catch (error) {
    return failureOf(error, usageHelp);
  }
}

/** `argv` holds the arguments after the word "top". */
export async function runTop(argv: readonly string[], environment: Environment): Promise<CommandResult> {
  const clients: MemberClient[] = [];
  try {
    const given = readOfflineArguments(argv, topFlags);
    if (given.positionals.length > 0) fail(`accepts 0 arg(s), received ${given.positionals.length}`);
    const print = printerOf(given);
    const limit = limitOf(given, topLimits);
    const connection = await withMembers(connectionOf(given, environment));
    for (const endpoint of connection.endpoints) clients.push(new MemberClient(endpoint, connection.access));
    const top = await clusterTop(clients, limit, shortTimeoutMs(connection)).catch(throwExplained);
    const warnings = top.failures.map(
      ({ error }) => `Warning: a member's requests are missing: ${plainLine(explained(error).message)}\n`,
    );
    const exitCode = warnings.length === 0 ? 0 : someMembersMissing;
    return { exitCode, stdout: print(topOutput(top)), stderr: warnings.join("") };
  } catch (error) {
    return failureOf(error, topHelp);
  } finally {
    for (const client of clients) client.close();
  }
}

function queryOf(given: OfflineArguments): Query {
  if (given.positionals.length > 1) fail(`accepts at most 1 arg(s), received ${given.positionals.length}`);
  const prefix = keyOfText(given.positionals[0] ?? "");
  if (given.has("search") || given.has("glob")) return searchOf(given, prefix);
  const separator = keyOfText(given.text("separator"));
  if (separator.length !== 1) fail(`--separator must be one byte, not "${given.text("separator")}"`);
  const sort = given.text("sort");
  if (sort !== "size" && sort !== "key") fail(`--sort must be size or key, not "${sort}"`);
  const view = sort === "size" ? ChildrenView.BY_SIZE : ChildrenView.BY_KEY;
  const limit = limitOf(given, sort === "size" ? { ...rowLimits, max: pageRowsMax } : rowLimits);
  return async (client) => {
    const read = (page: PageRequest) =>
      client.call(services.usage.children, { prefix, separator, view, ...page }, scanTimeoutMs);
    if (sort === "size")
      return { output: bySizeOutput(await read({ limit, startKey: emptyBytes })), more: false };
    const { rows, more } = await collect(limit, read, ({ children }) => children);
    return { output: byKeyOutput(rows, more), more };
  };
}

function searchOf(given: OfflineArguments, prefix: Uint8Array): Query {
  const [name, other] = ["search", "glob", "sort", "separator"].filter((one) => given.has(one));
  if (other !== undefined) fail(`--${name} and --${other} exclude each other`);
  const isGlob = name === "glob";
  const pattern = isGlob ? bytesOfString(given.text("glob")) : keyOfText(given.text("search"));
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

function explained(error: Error): Error {
  if (error instanceof RequestError && error.status === "UNIMPLEMENTED") {
    error.message = `${error.message}. The member is etcd or an older etcdlike, and this command needs etcdlike's Usage service`;
  }
  return error;
}

function throwExplained(error: Error): never {
  throw explained(error);
}

function printerOf(given: OfflineArguments): (output: Output) => string {
  const format = given.text("write-out");
  if (format !== "table" && format !== "json") fail(`--write-out must be table or json, not "${format}"`);
  return format === "json" ? jsonLine : ({ table }) => table;
}

function limitOf(
  given: OfflineArguments,
  { usual, max }: { readonly usual: number; readonly max: number },
): number {
  if (!given.has("limit")) return usual;
  const text = given.text("limit");
  if (!/^[1-9]\d*$/.test(text) || Number(text) > max) fail(`--limit must be from 1 to ${max}, not "${text}"`);
  return Number(text);
}

function fail(text: string): never {
  throw new OfflineUsageError(text);
}
