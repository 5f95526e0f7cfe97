// Makes the calls of a Disk on libuv's threads. The WAL makes one call at a time, and the pool keeps a thread for it. Other
// users run in the share for files (lib/thread-pool.ts).

import fs from "node:fs";
import { promisify } from "node:util";
import { assert } from "../lib/assert.ts";
import { inFileShare } from "../lib/thread-pool.ts";
import { cannotSyncDirectory, createFlags, type Disk, directoryFlags, openFlags } from "./disk.ts";
import type { DiskCall, DiskCallName, DiskSteps } from "./disk-steps.ts";

type Done<T = void> = (error: unknown, result?: T) => void;

/** Starts a call. `done` runs later, never during this function, with a null error or with the error of node:fs. */
export type AsyncDisk = (call: DiskCall, done: Done<unknown>) => void;

type Calls = {
  readonly [Name in DiskCallName]: (
    done: Done<ReturnType<Disk[Name]>>,
    ...args: Parameters<Disk[Name]>
  ) => void;
};

const calls: Calls = {
  open: (done, path, mode) => fs.open(path, openFlags[mode], done),
  create: (done, path, mode) => fs.open(path, createFlags(mode), 0o600, done),
  close: (done, file) => fs.close(file, done),
  pread(done, file, target, position) {
    fs.read(file, target, 0, target.length, position, (error, count) => {
      if (error !== null || count === 0 || count === target.length) return done(error, count);
      const onRest: Done<number> = (restError, restCount = 0) => done(restError, count + restCount);
      calls.pread(onRest, file, target.subarray(count), position + count);
    });
  },
  pwrite(done, file, bytes, position) {
    fs.write(file, bytes, 0, bytes.length, position, (error, count) => {
      if (error !== null || count === bytes.length) done(error);
      else calls.pwrite(done, file, bytes.subarray(count), position + count);
    });
  },
  truncate: (done, file, bytes) => fs.ftruncate(file, bytes, done),
  rename: (done, from, to) => fs.rename(from, to, done),
  unlink: (done, path) => fs.unlink(path, done),
  readdir: (done, path) => fs.readdir(path, (error, names) => done(error, names?.sort())),
  fsyncDir(done, path) {
    fs.open(path, directoryFlags, (openError, directory) => {
      if (openError !== null) return done(openError);
      fs.fsync(directory, (error) =>
        fs.close(directory, () => done(error === null || cannotSyncDirectory(error) ? null : error)),
      );
    });
  },
};

const callsWithoutSyncs: Calls = {
  ...calls,
  create: (done, path) => calls.create(done, path),
  fsyncDir: (done) => setImmediate(done, null),
};

/** The machine's file system. Without `syncs`, a power failure can lose or corrupt data. */
export function nodeAsyncDisk(syncs: boolean): AsyncDisk {
  const chosen = syncs ? calls : callsWithoutSyncs;
  return ({ name, args }, done) => Reflect.apply(chosen[name], undefined, [done, ...args]);
}

/** Runs steps that have no failpoints, and resolves with their result. */
export async function runInFileShare<T>(steps: DiskSteps<T>): Promise<T> {
  const run = promisify(nodeAsyncDisk(true));
  let step = steps.next();
  while (step.done !== true) {
    const call = step.value;
    assert(typeof call !== "string", "steps in the share for files have no failpoints");
    step = await inFileShare(() => run(call)).then(
      (result) => steps.next(result),
      (error) => steps.throw(error),
    );
  }
  return step.value;
}
