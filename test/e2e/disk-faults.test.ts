// Injects system call failures on the store and the WAL, and truncates the store of a running member. The member must
// exit with the matching reason. Afterwards it either has every acknowledged write or fails to start.

import assert from "node:assert/strict";
import { readFile, stat, truncate, writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { exitCodes, type FatalReason } from "../../node/lib/fatal.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { TestClient } from "../conformance/client.ts";
import { type Member, start, startMember } from "../tools/member.ts";
import { preloadLibrary } from "../tools/preload.ts";
import { freeListenFlags, runCommand } from "./support/command.ts";
import { clientOf, keyValue, put } from "./support/kv.ts";

const { EIO, ENOSPC } = constants.errno;
const writesBefore = 30;
const writersCount = 4;

interface Fault {
  readonly what: string;
  /** A substring of the paths of the affected files. */
  readonly path: string;
  readonly call: "write" | "sync";
  readonly errno: number;
  readonly reason: FatalReason;
}

const faults: readonly Fault[] = [
  { what: "a write to the store", path: "/store-", call: "write", errno: EIO, reason: "IO_ERROR" },
  { what: "a sync of the store", path: "/store-", call: "sync", errno: EIO, reason: "IO_ERROR" },
  { what: "disk space for the store", path: "/store-", call: "write", errno: ENOSPC, reason: "DISK_FULL" },
  { what: "a write to the WAL", path: "/wal/", call: "write", errno: EIO, reason: "IO_ERROR" },
  { what: "a sync of the WAL", path: "/wal/", call: "sync", errno: EIO, reason: "IO_ERROR" },
  { what: "disk space for the WAL", path: "/wal/", call: "write", errno: ENOSPC, reason: "DISK_FULL" },
];

for (const fault of faults) {
  test(`a member that is denied ${fault.what} exits with ${fault.reason}, and keeps its acknowledged writes`, async (t) => {
    const scratch = scratchDir(t);
    const dataDir = join(scratch, "data");
    const trigger = join(scratch, "trigger");
    const terminationLog = join(scratch, "last-words");
    const member = await startMember(t, {
      kind: "etcdlike",
      dataDir,
      flags: ["--termination-log", terminationLog],
      env: {
        LD_PRELOAD: preloadLibrary(join(import.meta.dirname, "support", "disk-fault.c")),
        FAULT_TRIGGER: trigger,
        FAULT_PATH: fault.path,
        FAULT_CALL: fault.call,
        FAULT_ERRNO: String(fault.errno),
        UV_USE_IO_URING: "0",
      },
    });
    const acknowledged = await writeUntilExit(member, () => writeFile(trigger, ""));
    assert.equal(await member.exited, exitCodes[fault.reason]);
    // LMDB also prints the error to stderr, without a newline. This file has only the termination message.
    assert.equal(JSON.parse(await readFile(terminationLog, "utf8")).reason, fault.reason);

    const again = await startMember(t, { kind: "etcdlike", dataDir });
    const client = clientOf(t, again);
    assert.ok(acknowledged.size >= writesBefore);
    for (const [key, value] of acknowledged) assert.equal(await keyValue(client, key), value);
    await put(client, "after", "x");
  });
}

test("a member whose store is truncated while it runs exits, and rejects the store at the next start", async (t) => {
  const scratch = scratchDir(t);
  const dataDir = join(scratch, "data");
  const first = await start({ kind: "etcdlike", dataDir });
  const client = new TestClient(first.endpoint);
  for (let i = 0; i < 200; i++) await put(client, `key ${i}`, "v".repeat(5_000));
  client.close();
  await first.stop();

  const member = await startMember(t, { kind: "etcdlike", dataDir });
  const reader = clientOf(t, member);
  // This waits for the first flush, which would otherwise extend the truncated file again.
  assert.ok((await reader.call("Compact", { revision: 2, physical: true })).ok);
  const file = join(dataDir, "member", "store-1", "data.mdb");
  const bytes = Math.floor((await stat(file)).size / 4);
  await truncate(file, bytes);
  for (let i = 0; i < 200; i++) {
    const outcome = await reader.call("Range", { key: `key ${i}` });
    if (!outcome.ok) break;
    const [kv] = outcome.response["kvs"] as readonly { readonly value: Uint8Array }[];
    assert.equal(
      new TextDecoder().decode(kv?.value),
      "v".repeat(5_000),
      "what is served is what was written",
    );
  }
  // The member gets a SIGBUS in LMDB, or its own page reader detects the missing data.
  const code = await member.exited;
  assert.ok(code === exitCodes.IO_ERROR || code === exitCodes.STORE_DAMAGED, `it ended with ${code}`);

  const rejected = await runCommand(["--data-dir", dataDir, ...(await freeListenFlags())]);
  assert.equal(rejected.code, exitCodes.STORE_DAMAGED, rejected.stderr);
  assert.equal((await stat(file)).size, bytes, "the file is left as it was found");
});

/** Runs concurrent writers until the member exits. Returns the acknowledged values by key. */
async function writeUntilExit(
  member: Member,
  injectFault: () => Promise<void>,
): Promise<ReadonlyMap<string, string>> {
  const acknowledged = new Map<string, string>();
  const client = new TestClient(member.endpoint);
  const write = async (writer: number): Promise<void> => {
    for (let i = 0; ; i++) {
      // Write each key once, because a put without a response may still have been applied.
      const key = `key ${writer} ${i}`;
      const value = `${i}`.padEnd(1_000, ".");
      if (!(await client.call("Put", { key, value })).ok) return;
      acknowledged.set(key, value);
    }
  };
  const writers = Array.from({ length: writersCount }, (_, writer) => write(writer));
  await eventually("some writes", async () => acknowledged.size >= writesBefore);
  await injectFault();
  await Promise.all(writers);
  client.close();
  return acknowledged;
}
