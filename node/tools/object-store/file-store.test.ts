import assert from "node:assert/strict";
import { mkdirSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { scratchFolder } from "../../lib/testing/scratch.ts";
import { readManifest } from "../snapshot/manifest.ts";
import { FileStore } from "./file-store.ts";
import { MissingArtifact } from "./store.ts";
import { checkStoreContract } from "./testing/store-contract.ts";

const part = ".0123456789abcdef.part";

function create(folder: string, name: string, ageHours = 0): void {
  const path = join(folder, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, name);
  const seconds = statSync(path).mtimeMs / 1000 - ageHours * 3600;
  utimesSync(path, seconds, seconds);
}

const namesIn = (folder: string) => readdirSync(folder, { recursive: true }).sort();

test("the file store keeps the contract of all stores", (t) =>
  checkStoreContract(t, new FileStore(`${scratchFolder(t)}/`)));

test("the probe reports exclusive creates and the file system's time, and leaves no file", async (t) => {
  const folder = scratchFolder(t);
  const beforeMs = statSync(folder).mtimeMs;
  t.mock.timers.enable({ apis: ["Date"], now: 0 });
  const { isExclusive, modifiedMs } = await new FileStore(`${folder}/`).extendedBy("probe").probe();
  assert.equal(isExclusive, true);
  assert.ok(beforeMs <= modifiedMs && modifiedMs <= statSync(folder).mtimeMs);
  assert.deepEqual(namesIn(folder), []);
});

test("partial files below a folder are deleted after a day by the file system's clock", async (t) => {
  const folder = scratchFolder(t);
  create(folder, `a/old${part}`, 25);
  create(folder, `a/new${part}`, 23);
  create(folder, "a/complete", 25);
  create(folder, "download.part", 25);
  t.mock.timers.enable({ apis: ["Date"], now: Date.UTC(2100, 0) });
  await new FileStore(`${folder}/`).removeUnfinished();
  await new FileStore(`${folder}/missing/`).removeUnfinished();
  assert.deepEqual(namesIn(folder), ["a", "a/complete", `a/new${part}`, "download.part"]);
});

test("writing and deleting a file below a folder leaves the partial files of other writers alone", async (t) => {
  const folder = scratchFolder(t);
  create(folder, `1${part}`);
  const file = new FileStore(`${folder}/`).extendedBy("1");
  await file.write([utf8("a")]);
  await file.remove();
  assert.deepEqual(namesIn(folder), [`1${part}`]);
  await file.remove({ isPermanent: true });
  assert.deepEqual(namesIn(folder), []);
});

test("a file that is deleted just before it is opened is reported as missing", async (t) => {
  const store = new FileStore(join(scratchFolder(t), "a"));
  t.mock.method(store, "exists", async () => true);
  await assert.rejects(store.read().next(), MissingArtifact);
});

test("a listing skips a subfolder that is deleted meanwhile, and fails for a missing folder", async (t) => {
  const folder = scratchFolder(t);
  for (const name of ["a/1", "b/1"]) create(folder, name);
  const listing = new FileStore(`${folder}/`).list();
  assert.equal((await listing.next()).done, false);
  for (const name of ["a", "b"]) rmSync(join(folder, name), { recursive: true });
  assert.equal((await listing.next()).done, true);
  await assert.rejects(new FileStore(`${folder}/a/`).list().next(), { reason: "missing" });
});

test("a manifest that is deleted just before it is read counts as absent", async (t) => {
  t.mock.method(FileStore.prototype, "exists", async () => true);
  assert.equal(await readManifest(new FileStore(join(scratchFolder(t), "a.db"))), undefined);
});
