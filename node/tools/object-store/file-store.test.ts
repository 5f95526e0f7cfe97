import assert from "node:assert/strict";
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { readManifest } from "../snapshot/manifest.ts";
import { FileStore } from "./file-store.ts";
import { MissingArtifact, ReplacedError } from "./store.ts";
import { checkStoreContract } from "./testing/store-contract.ts";

const part = ".0123456789abcdef.part";

function create(dir: string, name: string, ageHours = 0): void {
  const path = join(dir, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, name);
  const seconds = statSync(path).mtimeMs / 1000 - ageHours * 3600;
  utimesSync(path, seconds, seconds);
}

const namesIn = (dir: string) => readdirSync(dir, { recursive: true }).sort();

test("the file store passes the contract tests for all storage back ends", (t) =>
  checkStoreContract(t, new FileStore(`${scratchDir(t)}/`)));

test("probe() reports that creates are exclusive, returns the file system's time, and leaves no file behind", async (t) => {
  const dir = scratchDir(t);
  const beforeMs = statSync(dir).mtimeMs;
  t.mock.timers.enable({ apis: ["Date"], now: 0 });
  const { isExclusive, modifiedMs } = await new FileStore(`${dir}/`).extendedBy("probe").probe();
  assert.equal(isExclusive, true);
  assert.ok(beforeMs <= modifiedMs && modifiedMs <= statSync(dir).mtimeMs);
  assert.deepEqual(namesIn(dir), []);
});

test("partial files in a directory are deleted after a day, measured by the file system's clock", async (t) => {
  const dir = scratchDir(t);
  create(dir, `a/old${part}`, 25);
  create(dir, `a/new${part}`, 23);
  create(dir, "a/complete", 25);
  create(dir, "download.part", 25);
  t.mock.timers.enable({ apis: ["Date"], now: Date.UTC(2100, 0) });
  await new FileStore(`${dir}/`).removeUnfinished();
  await new FileStore(`${dir}/missing/`).removeUnfinished();
  assert.deepEqual(namesIn(dir), ["a", "a/complete", `a/new${part}`, "download.part"]);
});

test("writing and deleting a file keeps the partial files of other writers", async (t) => {
  const dir = scratchDir(t);
  create(dir, `1${part}`);
  const file = new FileStore(`${dir}/`).extendedBy("1");
  await file.write([utf8("a")]);
  await file.remove();
  assert.deepEqual(namesIn(dir), [`1${part}`]);
  await file.remove({ isPermanent: true });
  assert.deepEqual(namesIn(dir), []);
});

test("writing a file keeps other programs' partial files that begin with its name", async (t) => {
  const dir = scratchDir(t);
  for (const name of ["backup.tar.part", `backup.1${part}`, `backup${part}`]) create(dir, name);
  await new FileStore(join(dir, "backup")).write([utf8("a")]);
  assert.deepEqual(namesIn(dir), ["backup", `backup.1${part}`, "backup.tar.part"]);
});

test("a file that is deleted just before it is opened is reported as missing", async (t) => {
  const store = new FileStore(join(scratchDir(t), "a"));
  t.mock.method(store, "exists", async () => true);
  await assert.rejects(store.read().next(), MissingArtifact);
});

test("a listing skips a subdirectory that is deleted concurrently, and fails for a missing directory", async (t) => {
  const dir = scratchDir(t);
  for (const name of ["a/1", "b/1"]) create(dir, name);
  const listing = new FileStore(`${dir}/`).list();
  assert.equal((await listing.next()).done, false);
  for (const name of ["a", "b"]) rmSync(join(dir, name), { recursive: true });
  assert.equal((await listing.next()).done, true);
  await assert.rejects(new FileStore(`${dir}/a/`).list().next(), { reason: "missing" });
});

test("a manifest that is deleted just before it is read counts as absent", async (t) => {
  t.mock.method(FileStore.prototype, "exists", async () => true);
  assert.equal(await readManifest(new FileStore(join(scratchDir(t), "a.db"))), undefined);
});

test("a pinned store changes nothing in a directory that has taken the place of its own, even during a write", async (t) => {
  const dir = scratchDir(t);
  const [location, moved] = [join(dir, "location"), join(dir, "moved")];
  mkdirSync(location);
  let callCount = 0;
  const store = await new FileStore(`${location}/`).pinned(() => callCount++);
  assert.equal(await store.extendedBy("a").write([Uint8Array.of(1)]), true);
  function* replaceMidway() {
    yield Uint8Array.of(1);
    renameSync(location, moved);
    mkdirSync(location);
    writeFileSync(join(location, "a"), "other");
  }
  await assert.rejects(store.extendedBy("b").write(replaceMidway()), ReplacedError);
  await assert.rejects(store.extendedBy("c/d").write([]), ReplacedError);
  await assert.rejects(store.extendedBy("a").replace(Uint8Array.of(2)), ReplacedError);
  await assert.rejects(store.extendedBy("a").remove(), ReplacedError);
  assert.deepEqual(
    [readdirSync(location), readFileSync(join(location, "a"), "utf8"), callCount],
    [["a"], "other", 4],
  );
});

test("files are private unless they are shared, and a replaced manifest stays shared", async (t) => {
  const dir = scratchDir(t);
  await new FileStore(join(dir, "a")).write([]);
  await new FileStore(`${dir}/`, { isGroupReadable: true }).extendedBy("b").write([]);
  for (const name of ["a", "b"]) await new FileStore(join(dir, name)).replace(utf8("{}"));
  assert.deepEqual(
    ["a", "b"].map((name) => statSync(join(dir, name)).mode & 0o777),
    [0o600, 0o640],
  );
});

test("two writes of one file leave each other's data alone, and a listing shows neither", async (t) => {
  const dir = scratchDir(t);
  const store = new FileStore(join(dir, "a"));
  async function* slowly() {
    yield utf8("slow");
    assert.deepEqual(await Array.fromAsync(new FileStore(`${dir}/`).list()), []);
    assert.equal(await store.write([utf8("fast")]), true);
  }
  assert.equal(await store.write(slowly()), false);
  assert.deepEqual([namesIn(dir), readFileSync(join(dir, "a"), "utf8")], [["a"], "fast"]);
});
