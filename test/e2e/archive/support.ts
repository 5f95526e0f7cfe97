// Archivers, clients and comparisons for the tests of continuous archives.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { TestContext } from "node:test";
import { type MemberAccess, MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { textOf, utf8 } from "../../../node/lib/bytes.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { BoltReader } from "../../../node/storage/bbolt/reader.ts";
import { withSnapshot } from "../../../node/tools/datadir/open-snapshot.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import type { PutRequest } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";
import {
  type CommandOptions,
  type Finished,
  type Running,
  runCommand,
  startCommand,
} from "../support/command.ts";

const timeoutMs = 300_000;

export function connect(t: TestContext, url: string, access: Partial<MemberAccess> = {}): MemberClient {
  const client = new MemberClient(url, { tls: undefined, login: undefined, ...access });
  t.after(() => client.close());
  return client;
}

/** Returns the new revision. */
export async function put(
  client: MemberClient,
  key: string,
  value: string,
  more: Partial<PutRequest> = {},
): Promise<number> {
  const request = codecs.PutRequest.create({ key: utf8(key), value: utf8(value), ...more });
  return (await client.call(services.kv.put, request)).header?.revision ?? 0;
}

export async function valuesOf(client: MemberClient): Promise<Readonly<Record<string, string>>> {
  const everything = codecs.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
  const { kvs } = await client.call(services.kv.range, everything);
  return Object.fromEntries(kvs.map(({ key, value }) => [textOf(key), textOf(value)]));
}

/** Starts an archiver with a short segment interval. The archiver is killed at the end of the test. */
export function startArchiver(
  t: TestContext,
  args: readonly string[],
  env: CommandOptions["env"] = {},
): Running {
  const archiver = startCommand(["archive", "run", "--segment-interval=200ms", ...args], { env, timeoutMs });
  t.after(() => {
    archiver.child.kill("SIGKILL");
    return archiver.finished;
  });
  return archiver;
}

/** With `failure`, the archiver must exit with 1, and log that error. */
export async function stopArchiver(archiver: Running, failure?: RegExp): Promise<void> {
  archiver.child.kill("SIGTERM");
  const { code, stderr } = await archiver.finished;
  assert.equal(code, failure === undefined ? 0 : 1, stderr);
  if (failure !== undefined) assert.match(stderr, new RegExp(`"level":"error".*${failure.source}`));
}

/** Runs a command that must succeed, and returns its standard output. */
export async function mustRun(args: readonly string[], env: CommandOptions["env"] = {}): Promise<string> {
  const { code, stdout, stderr } = await runCommand(args, { env, timeoutMs });
  assert.equal(code, 0, `${args.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

interface Moment {
  readonly time: string;
  readonly revision: number;
}

export interface Status {
  readonly ranges: readonly {
    readonly timeline: number;
    readonly parentTimeline?: number;
    readonly first: Moment;
    readonly last: Moment;
    readonly bases: readonly Moment[];
    readonly problem?: string;
  }[];
  readonly gaps: readonly { readonly after: Moment; readonly before: Moment }[];
}

/** Polls `archive status` until `isReached` holds. `locationArgs` is the archive's location and its flags. */
export async function statusWhen(
  locationArgs: readonly string[],
  isReached: (status: Status) => boolean,
  env: CommandOptions["env"] = {},
): Promise<Status> {
  let last = "";
  const poll = async () => {
    const { stdout, stderr } = await runStatus([...locationArgs, "-w", "json"], env);
    last = `${stdout}${stderr}`;
    const status: Status | undefined = stdout === "" ? undefined : JSON.parse(stdout);
    // The exit code is also 1 for damage before the newest base snapshot, and for several timelines.
    const isRestorable =
      status?.ranges.at(-1)?.problem === undefined && !/no base snapshot yet|ranges\//.test(stderr);
    return status !== undefined && isRestorable && isReached(status) && status;
  };
  return eventually("the archive has the status", poll).catch((cause: unknown) => {
    throw new Error(`the archive stays at ${last}`, { cause });
  });
}

/**
 * Polling in-process is much cheaper. Extra environment variables need a child process, because the AWS SDK reads
 * `process.env`.
 */
async function runStatus(
  args: readonly string[],
  env: NonNullable<CommandOptions["env"]>,
): Promise<Finished> {
  if (Object.keys(env).length > 0) return runCommand(["archive", "status", ...args], { env });
  const { exitCode, stdout, stderr } = await runInProcess(["archive", "status", ...args]);
  return { code: exitCode, stdout, stderr };
}

export function untilArchived(
  locationArgs: readonly string[],
  revision: number,
  env: CommandOptions["env"] = {},
): Promise<Status> {
  return statusWhen(locationArgs, ({ ranges }) => (ranges.at(-1)?.last.revision ?? 0) >= revision, env);
}

/** Returns the number of records and their hash, for each bucket that a restore keeps. */
export function bucketsOf(path: string): Promise<Readonly<Record<string, string>>> {
  return withSnapshot({ path, scratchDir: "/nonexistent" }, (file) => {
    file.verifyDigest();
    const reader = new BoltReader(file);
    const digestOf = (bucket: string) => {
      const records = [...reader.records(bucket)];
      const sha = createHash("sha256");
      for (const { key, value } of records)
        sha.update(`${key.length} ${value.length} `).update(key).update(value);
      return [bucket, `${records.length} ${sha.digest("hex")}`];
    };
    return Object.fromEntries(["key", "lease", "auth", "authUsers", "authRoles", "alarm"].map(digestOf));
  });
}
