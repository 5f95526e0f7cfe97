// Salvages small data directories with chosen damage, in this process, and compares the result with the undamaged data.

import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { textOf, utf8 } from "../../../node/lib/bytes.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { snapName } from "../../../node/storage/wal/snap-file.ts";
import { salvageInMemory } from "../../../node/tools/salvage/testing/in-memory.ts";
import {
  addUser,
  compact,
  contentsOf,
  damage,
  del,
  enableAuth,
  grant,
  type MemberFiles,
  put,
  type Step,
  txn,
  writeMember,
} from "../../../node/tools/salvage/testing/member-files.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { CompareTarget } from "../../../node/wire/rpc.ts";

async function salvage({ from }: MemberFiles, walDir?: string) {
  const { losses, replay } = await salvageInMemory(from, walDir);
  const result = { ...contentsOf(replay), compactRevision: replay.store.compactRevision };
  const named = losses.map(({ kind, key }) => (key === undefined ? kind : `${kind} ${textOf(key)}`));
  return { ...result, losses, named };
}

/** Writes a member whose WAL has only the `logged` steps. Two flushes leave no previous transaction without the others. */
function restoredMember(t: TestContext, restored: readonly Step[], logged: readonly Step[] = []) {
  const steps: Step[] = [...restored, "flush", "flush"];
  return writeMember(scratchDir(t), [...steps, ...logged], steps.length);
}

function without<T>(keys: ReadonlyMap<string, T>, ...lost: readonly string[]): Map<string, T> {
  return new Map([...keys].filter(([key]) => !lost.includes(key)));
}

const many = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => put(`${prefix}${i}`, `value-${prefix}${i}-${"x".repeat(200)}`));
const longKey = `long/${"k".repeat(4_000)}`;

test("keeps the history of an intact store, and applies the entries after it, also uncommitted ones", async (t) => {
  const member = await restoredMember(t, [put("a", "1"), put("a", "2")], [put("b", "1"), "flush", del("a")]);
  const { keys, named, compactRevision } = await salvage(member);
  assert.deepEqual([keys, named, compactRevision], [member.contents.keys, [], -1]);
});

test("rebuilds everything from a WAL that begins with the cluster", async (t) => {
  const member = await writeMember(scratchDir(t), [...many("k", 50), ...enableAuth, "flush", del("k1")]);
  truncateSync(member.store, 100);
  const { keys, others, named } = await salvage(member);
  assert.deepEqual([{ keys, others }, named], [member.contents, []]);
});

test("a damaged old version costs only the history", async (t) => {
  const member = await restoredMember(t, [put("a", "replaced"), put("a", "2"), put("b", "1")]);
  damage(member.store, "flip", "replaced");
  const { keys, named, compactRevision } = await salvage(member);
  assert.deepEqual([keys, named, compactRevision], [member.contents.keys, [], 4]);
});

test("a key whose current record is damaged is named, and does not get its old value", async (t) => {
  const old = [put("a", "old"), put(longKey, "old"), put("b", "1")];
  const member = await restoredMember(t, [...old, "flush", put("a", "current"), put(longKey, "current")]);
  damage(member.store, "flip", "current");
  const { keys, named } = await salvage(member);
  assert.deepEqual([keys, named], [without(member.contents.keys, "a", longKey), ["key a", `key ${longKey}`]]);
});

test("a deleted key stays deleted when its tombstone is damaged or was compacted", async (t) => {
  const steps = [put("compacted", "1"), put("deleted", "1"), "flush", del("compacted")] as const;
  const member = await restoredMember(t, [...steps, put("c", "1"), compact(5), del("deleted")]);
  damage(member.store, "flip", "(?<=t\n\x07)deleted");
  const { keys, named } = await salvage(member);
  assert.deepEqual([[...keys.keys()], named], [["c"], []]);
});

test("names the keys that may be outdated when both records and the key index are damaged", async (t) => {
  const member = await restoredMember(t, [put("first", "old"), put("first", "current"), put("second", "1")]);
  damage(member.store, "flip", "current|first\0\x01");
  const { named, losses } = await salvage(member);
  assert.deepEqual(named, ["revisions", "outdated first"]);
  assert.match(losses[0]?.text ?? "", /revisions 3 to 3/);
});

test("finds the current version in postponed index changes", async (t) => {
  const keyOf = (i: number) => `${i}/${"k".repeat(1_880)}`;
  const all = (value: string) => txn(Array.from({ length: 1_100 }, (_, i) => put(keyOf(i), `${value}${i}.`)));
  const member = await writeMember(scratchDir(t), [all("old"), "flush", all("new"), "flush"], 4);
  assert.match(readFileSync(join(dirname(member.store), "FORMAT"), "utf8"), / 2\.0/);
  damage(member.store, "flip", "new998\\.");
  const lost = keyOf(998);
  const { keys, named } = await salvage(member);
  assert.deepEqual([keys, named], [without(member.contents.keys, lost), [`key ${lost}`]]);
});

test("finds a large value whose leaf is damaged, but not an older one", async (t) => {
  const large = (key: string, value: string) => put(key, value.repeat(5_000));
  const member = await restoredMember(t, [
    large("a", "old"),
    large("b", "old"),
    large("a", "new"),
    put("b", "current"),
  ]);
  damage(member.store, "zero", "current");
  const { keys, named } = await salvage(member);
  assert.deepEqual([keys, named], [without(member.contents.keys, "b"), ["key b"]]);
});

test("takes a lost value from the WAL only if its put cannot have failed", async (t) => {
  const never = codecs.Compare.create({ key: utf8("none"), targetUnion: { case: "version", value: 7 } });
  const writes = [put("a", "current"), put("b", "current"), txn([put("b", "rejected")], [never])];
  const member = await restoredMember(t, [], [...writes, ...Array<Step>(6).fill("flush")]);
  damage(member.store, "flip", "current");
  const { keys, named } = await salvage(member);
  assert.deepEqual([keys, named], [without(member.contents.keys, "b"), ["key b"]]);
});

test("a transaction in the WAL sees the revision of a lost key, and one that needs its value is reported", async (t) => {
  const key = utf8("a");
  const byRevision = {
    target: CompareTarget.MOD,
    key,
    targetUnion: { case: "modRevision", value: 2 },
  } as const;
  const byValue = {
    target: CompareTarget.VALUE,
    key,
    targetUnion: { case: "value", value: utf8("current") },
  } as const;
  for (const [compare, expected] of [
    [byRevision, []],
    [byValue, ["revisions", "outdated a", "key a"]],
  ] as const) {
    const member = await restoredMember(
      t,
      [put("a", "current")],
      [txn([put("a", "next")], [codecs.Compare.create(compare)])],
    );
    damage(member.store, "flip", "current");
    const { keys, named } = await salvage(member);
    assert.deepEqual([keys, named], [expected.length === 0 ? member.contents.keys : new Map(), expected]);
  }
});

test("authentication stays enabled when its record is lost, and a deleted user stays deleted", async (t) => {
  const deletion = { authUserDelete: { name: "former" } };
  const member = await restoredMember(t, [
    addUser("former"),
    addUser("shop"),
    "flush",
    deletion,
    ...enableAuth,
  ]);
  damage(member.store, "flip", "authEnabled|hash-of-shop");
  const { others, named } = await salvage(member);
  assert.deepEqual(
    [others, named],
    [member.contents.others.filter((one) => !one.includes("shop")), ["auth", "auth"]],
  );
});

test("never falls back to the unfinished state of a restore, which has the keys but no users", async (t) => {
  const dir = scratchDir(t);
  const member = await restoredMember(t, [put("a", "1"), addUser("shop"), ...enableAuth]);
  const from = join(dir, "restored");
  const restore = ["snapshot", "restore", member.from, "--skip-hash-check", `--data-dir=${from}`];
  assert.equal((await runInProcess(restore)).exitCode, 0);
  damage(join(from, "member", "store-1", "data.mdb"), "flip", "hash-of-shop");
  const { others, named } = await salvage({ ...member, from });
  assert.deepEqual([others[0], named], ["auth true", ["auth"]]);
});

test("a lost value that the WAL has replaced cannot be read at an older revision", async (t) => {
  const member = await restoredMember(t, [put("a", "current")], [put("a", "next")]);
  damage(member.store, "flip", "current");
  const { keys, named, compactRevision } = await salvage(member);
  assert.deepEqual([keys, named, compactRevision], [member.contents.keys, [], 3]);
});

test("a lost lease is granted again, so that its keys still expire", async (t) => {
  const member = await restoredMember(t, [grant(0x4c45415345494421n), put("a", "1", 0x4c45415345494421n)]);
  damage(member.store, "flip", "LEASEID!\x08");
  const { keys, others, losses } = await salvage(member);
  assert.deepEqual([keys, others.length], [member.contents.keys, 2]);
  assert.match(losses[0]?.text ?? "", /lease 4c45415345494421 is lost/);
});

test("reads the WAL after damage in entries that the store has", async (t) => {
  const member = await restoredMember(t, [], [...many("k", 60), "flush", put("last", "1")]);
  damage(member.wal, "zero", "value-k30-");
  const { keys, named } = await salvage(member);
  assert.deepEqual([keys, named], [member.contents.keys, []]);
});

test("stops at a gap in the WAL, names the keys written after it, and keeps authentication", async (t) => {
  const member = await restoredMember(
    t,
    [],
    [put("a", "1"), put("b", "damaged"), put("a", "2"), ...enableAuth],
  );
  damage(member.wal, "flip", "damaged");
  const { keys, others, named } = await salvage(member);
  assert.deepEqual([[...keys.keys()], others[0], named], [["a"], "auth true", ["revisions", "outdated a"]]);
  assert.match(others[1] ?? "", /root/);
});

test("reports a WAL that is shorter than the store or missing, and reads one from another directory", async (t) => {
  const member = await writeMember(scratchDir(t), [...many("k", 9), "flush"]);
  const walDir = join(scratchDir(t), "wal");
  cpSync(dirname(member.wal), walDir, { recursive: true });
  truncateSync(member.wal, readFileSync(member.wal).indexOf("value-k7"));
  const short = await salvage(member);
  assert.deepEqual([short.keys, short.named], [member.contents.keys, ["revisions"]]);
  for (const bytes of [0, 8192]) {
    writeFileSync(member.wal, new Uint8Array(bytes));
    assert.deepEqual((await salvage(member)).named, ["revisions"]);
  }
  rmSync(dirname(member.wal), { recursive: true });
  assert.match((await salvage(member)).losses[0]?.text ?? "", /after revision 10 .* there is no WAL/);
  assert.deepEqual((await salvage(member, walDir)).named, []);
});

test("a .snap file shows that the WAL is cut, if the store is lost too", async (t) => {
  const member = await writeMember(scratchDir(t), [...many("k", 9), "flush"]);
  mkdirSync(join(member.from, "member", "snap"), { recursive: true });
  writeFileSync(join(member.from, "member", "snap", snapName({ term: 2, index: 99 })), "");
  assert.deepEqual((await salvage(member)).named, []);
  truncateSync(member.store, 0);
  assert.match((await salvage(member)).losses[0]?.text ?? "", /the WAL ends before entry 99/);
});

test("rejects a store and a WAL of different histories, and several possible stores", async (t) => {
  for (const restored of [0, 1]) {
    const write = (key: string) =>
      writeMember(scratchDir(t), [put("a", "1"), put(key, "1"), "flush"], restored);
    const [member, other] = [await write("one"), await write("other")];
    await assert.rejects(
      salvage(member, dirname(other.wal)),
      /does not fit the WAL.*To keep the store's history/,
    );
    writeFileSync(join(member.from, "member", "CURRENT"), "noise");
    assert.deepEqual((await salvage(member)).keys, member.contents.keys);
    cpSync(dirname(other.store), join(member.from, "member", "store-2"), { recursive: true });
    await assert.rejects(salvage(member), /names none of store-1, store-2/);
  }
});

test("a leaf in the place of the root does not pass as the whole tree, and no key is dropped", async (t) => {
  const member = await restoredMember(t, many("k", 300), [put("last", "1")]);
  const original = readFileSync(member.store);
  const pageBytes = 8192;
  const pageAt = (offset: number) => original.subarray(offset, offset + pageBytes);
  const offsets = Array.from({ length: original.length / pageBytes - 2 }, (_, i) => (i + 2) * pageBytes);
  const leaves = offsets.filter((offset) => pageAt(offset).includes("value-k"));
  // The keys of a branch in the bucket `key` are revisions.
  const roots = offsets.filter(
    (offset) => pageAt(offset)[18] === 1 && pageAt(offset).includes("_\0\0\0\0\0\0\0\0"),
  );
  assert.ok(leaves.length > 5 && roots.length > 0);
  for (const leaf of [leaves[0], leaves.at(-1)] as number[]) {
    const bytes = Buffer.from(original);
    // The page keeps its own number and transaction.
    for (const root of roots) pageAt(leaf).copy(bytes, root + 16, 16);
    writeFileSync(member.store, bytes);
    const { keys, named } = await salvage(member);
    assert.deepEqual([keys, named], [member.contents.keys, []]);
  }
});

test("names a key that only a free page has, if the key index is lost too", async (t) => {
  const steps = [...many("k", 5), put("lost", "current"), "flush", put("b", "1"), compact(8)] as const;
  const member = await restoredMember(t, steps);
  const bytes = readFileSync(member.store);
  const pages = [...bytes.toString("latin1").matchAll(/current/g)].map(({ index }) => index - (index % 8192));
  const transactionOf = (page: number) => bytes.readUInt32LE(page + 8);
  const [oldest, ...newer] = pages.sort((a, b) => transactionOf(a) - transactionOf(b));
  assert.ok(oldest !== undefined && newer.length > 0);
  for (const page of newer) bytes.write("X", bytes.indexOf("current", page));
  writeFileSync(member.store, bytes);
  damage(member.store, "flip", "lost\0\x01");
  const { keys, named } = await salvage(member);
  assert.ok(keys.has("lost") || named.includes("key lost"), named.join());
});

test("after damage to any block of the store, every key is right or reported as lost", async (t) => {
  const large = (key: string) => put(key, `value-${key}-${"y".repeat(9_000)}`);
  const restored: Step[] = [
    ...[
      grant(5n),
      ...many("k", 120),
      large("big1"),
      large("big2"),
      put(longKey, "1", 5n),
      addUser("former"),
      "flush" as const,
    ],
    ...[
      ...many("k", 20),
      del("k50"),
      del("k51"),
      del("big2"),
      { authUserDelete: { name: "former" } },
      "flush" as const,
    ],
    ...[compact(135), del("k60"), large("big1"), ...enableAuth],
  ];
  const member = await restoredMember(t, restored, [
    put("k70", "new"),
    del("k71"),
    "flush",
    put("k72", "new"),
  ]);
  const original = readFileSync(member.store);
  const random = new SeededRandom(1);
  const blocks = original.length / 4096;
  const edits: Record<string, (bytes: Buffer, at: number) => void> = {
    zeros: (bytes, at) => bytes.fill(0, at, at + 4096),
    noise: (bytes, at) =>
      bytes.set(
        Uint8Array.from({ length: 4096 }, () => random.below(256)),
        at,
      ),
    copy: (bytes, at) => bytes.set(original.subarray(random.below(blocks) * 4096).subarray(0, 4096), at),
    flip(bytes, at) {
      const byte = at + random.below(random.below(2) === 0 ? 160 : 4096);
      bytes[byte] = (bytes[byte] as number) ^ (1 << random.below(8));
    },
  };
  for (let block = 0; block < blocks; block += isFull ? 1 : 11) {
    for (const [name, edit] of Object.entries(edits).flatMap((one) =>
      Array(isFull && one[0] !== "zeros" && one[0] !== "noise" ? 5 : 1).fill(one),
    )) {
      const bytes = Buffer.from(original);
      edit(bytes, block * 4096);
      writeFileSync(member.store, bytes);
      const { keys, others, losses, named } = await salvage(member);
      const what = `${name} in block ${block}: ${named.join().slice(0, 200)}`;
      const lost = losses.flatMap(({ kind, key }) => (kind === "key" && key ? [textOf(key)] : []));
      assert.deepEqual(keys, without(member.contents.keys, ...lost), what);
      // A block holds parts of at most 17 records.
      assert.ok(lost.length <= 17, what);
      assert.ok(!named.includes("revisions"), what);
      assert.equal(others[0], "auth true", what);
      if (!named.includes("auth") && !named.includes("lease"))
        assert.deepEqual(others, member.contents.others, what);
      assert.ok(!others.some((one) => one.includes("former")), what);
    }
  }
});
