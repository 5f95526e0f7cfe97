// Runs a member on one damaged data directory, and compares everything that it says with an undamaged member.

import { closeSync, mkdirSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { buckets } from "../../node/lib/backend.ts";
import { emptyBytes } from "../../node/lib/bytes.ts";
import { FatalError } from "../../node/lib/fatal.ts";
import { leaseId } from "../../node/lib/ids.ts";
import { unlimited } from "../../node/lib/job.ts";
import { nodeDisk } from "../../node/storage/disk.ts";
import { checkRecordCounts, copyRecords } from "../../node/storage/lmdb/defragment/record-copy.ts";
import { Environment } from "../../node/storage/lmdb/environment.ts";
import { fatalOfStoreError } from "../../node/storage/lmdb/errors.ts";
import { readDataFile } from "../../node/storage/lmdb/pages/data-file.ts";
import { readStoreFile } from "../../node/storage/lmdb/pages/file-reader.ts";
import { pageExtent } from "../../node/storage/lmdb/pages/page.ts";
import { PageCopy } from "../../node/storage/lmdb/pages/page-copy.ts";
import { pageBytes } from "../../node/storage/lmdb/pages/page-size.ts";
import { withTreeFile } from "../../node/storage/lmdb/pages/tree.ts";
import { inspectDataDir } from "../../node/tools/datadir/inspect.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { encode } from "../conformance/messages.ts";
import { type Damage, damagedFile } from "./damages.ts";
import type { Fixture } from "./fixture.ts";
import { type LocalMember, withLocalMember } from "./local-member.ts";
import { compactRevision, keys, leaseIds, operationOf, reads, writes } from "./requests.ts";
import { writeFiles } from "./verdict.ts";

export interface Trial {
  /** A digest of each response, by the name of its request. A request that would stop the member has none. */
  readonly responses: ReadonlyMap<string, string>;
  /** The errors with which the member would exit, by the name of the request, "start" or "checker". */
  readonly exits: ReadonlyMap<string, FatalError>;
  /** What `inspect` reports. */
  readonly problems: readonly string[];
}

export function writeDataDir(dataDir: string, fixture: Fixture, damage: Damage | undefined): void {
  const { files } = fixture;
  writeFiles(
    dataDir,
    damage === undefined ? files : new Map(files).set(damage.path, damagedFile(fixture, damage)),
  );
}

const ranges = reads.map(([, message]) => codecs.RangeRequest.decode(encode("RangeRequest", message)));
const operations = writes.map(operationOf);

/** Rejects if the member fails with anything but a FatalError. */
export async function runTrial(dataDir: string): Promise<Trial> {
  const problems = inspectDataDir(dataDir).problems.map(({ message }) => message);
  const responses = new Map<string, string>();
  const exits = new Map<string, FatalError>();
  // A real member exits at the first error. Any read could come first, so here the other reads still run.
  const attempt = (name: string, request: () => unknown): boolean => {
    try {
      responses.set(name, digestOf(request()));
    } catch (error) {
      exits.set(name, fatalOfStoreError(error, dataDir));
    }
    return !exits.has(name);
  };
  await withLocalMember(dataDir, async (member) => {
    readAll(member, 0, attempt);
    await copyStore(member.file, join(dataDir, "copy"), attempt);
    // The index comes first, because after the check of the pages, reads no longer check the order of keys.
    attempt(
      "checker",
      () => [Array.from(member.replica.maintenance.checkIndex()), checkPages(member)].length,
    );
    if (!operations.every((operation, i) => attempt(`write ${i}`, () => member.write(operation)))) return;
    readAll(member, keys.length, (name, read) => attempt(`${name} after the writes`, read));
  }).catch((error: unknown) => {
    if (!(error instanceof FatalError)) throw error;
    exits.set("start", error);
  });
  return { responses, exits, problems };
}

function checkPages({ reader }: LocalMember): void {
  for (const _ of reader.check());
}

type Attempt = (name: string, request: () => unknown) => void;

function readAll({ replica }: LocalMember, firstRange: number, attempt: Attempt): void {
  const { store, lessor, applier, members } = replica;
  const auth = applier.auth.records;
  for (const [i, range] of ranges.slice(firstRange).entries())
    attempt(`range ${i}`, () => store.range(range));
  for (const revision of [compactRevision, 9, 14, 21]) {
    const limits = { revisionsMax: 2, bytesMax: Infinity, eventsMax: Infinity };
    if (revision >= store.compactRevision)
      attempt(`watch from ${revision}`, () => store.history.readEvents(revision, limits));
  }
  for (const id of leaseIds.map(leaseId))
    attempt(`lease ${id}`, () => [lessor.status(id, 0)?.ttlSeconds, lessor.keysOf(id)]);
  for (const name of ["root", "app", "nobody"])
    attempt(`user ${name}`, () => [auth.user(name), auth.role(name)]);
  attempt("auth", () => [applier.auth.isEnabled, applier.auth.revision, auth.userNames(), auth.roleNames()]);
  attempt("members", () => members.list());
  attempt("hash", () => {
    const hash = store.startHashKv(0);
    if (!("job" in hash)) return hash;
    try {
      while (!hash.job.step(unlimited));
      return hash.job.result();
    } finally {
      hash.job.close();
    }
  });
}

/** Copies the store as a defragmentation does, and as the transfer to another member does. A copy must be readable. */
async function copyStore(source: string, dir: string, attempt: Attempt): Promise<void> {
  mkdirSync(dir);
  const empty = new Environment(dir, { syncs: false });
  await new Promise<void>((done) => empty.close(done));
  const copy = { disk: nodeDisk, source, meta: readDataFile(nodeDisk, source).newest, target: empty.file };
  attempt("defragmentation", () => {
    const batches = copyRecords({ ...copy, batchBytes: 4 * pageBytes });
    while (batches.next(copy.meta).done !== true);
    checkRecordCounts(copy);
    return recordsOfCopy(copy.target);
  });
  attempt("transfer", () => {
    const target = openSync(copy.target, "w");
    const emit = (pages: Uint8Array) =>
      writeSync(target, pages, 0, pages.length, pageExtent(pages).number * pageBytes);
    try {
      withTreeFile(nodeDisk, source, (file) =>
        Array.from(new PageCopy(file, emit, 16 * pageBytes).lastPass()),
      );
    } finally {
      closeSync(target);
    }
    return recordsOfCopy(copy.target);
  });
}

function recordsOfCopy(path: string): unknown {
  try {
    return readStoreFile(nodeDisk, path, (reader) => {
      const records: Uint8Array[] = [];
      for (const bucket of buckets) {
        for (const cursor = reader.cursor(bucket, { start: emptyBytes }); cursor.next();)
          records.push(cursor.key, cursor.value);
      }
      return records;
    });
  } catch (error) {
    return `the copy is damaged: ${error}`;
  }
}

export function digestOf(response: unknown): string {
  let [crc, text] = [0, ""];
  const add = (value: unknown): void => {
    if (value instanceof Uint8Array) crc = crc32(value, (crc + value.length) >>> 0);
    else if (typeof value !== "object" || value === null) text += `${value},`;
    else for (const part of Object.values(value)) add(part);
  };
  add(response);
  return `${crc} ${text}`;
}
