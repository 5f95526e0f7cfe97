// `inspect`, `export-datadir` and `snapshot salvage` in namespaces of their own, as in a debug container: with the member's
// PID, or with a read-only mount of its volume. Needs root.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { Inspection } from "../../../node/tools/datadir/inspect.ts";
import { dataFileOf } from "../../tools/data-file.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { bulkKey, fill } from "../support/bulk.ts";
import { binPath, type Finished, Running } from "../support/command.ts";
import { clientOf, succeed } from "../support/kv.ts";
import { checksums } from "./support.ts";

const asPidOne = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"] as const;
const keyCount = 30_000;

function readOnly(dir: string) {
  return ["unshare", "--mount", "sh", "-c", 'mount --bind -o ro "$0" "$0" && exec "$@"', dir] as const;
}

function run(prefix: readonly [string, ...string[]], ...args: readonly string[]): Promise<Finished> {
  return new Running([...prefix, process.execPath, binPath, ...args]).finished;
}

/** Overwrites scattered keys until the test ends, so that the member keeps reusing pages. */
function keepWriting(t: TestContext, member: Member): () => Promise<void> {
  const client = clientOf(t, member);
  let isStopped = false;
  const writing = (async () => {
    for (let round = 0; !isStopped && !t.signal.aborted; round++) {
      const success = Array.from({ length: 20 }, (_, i) => ({
        request_put: { key: bulkKey((i * 1_499 + round) % keyCount) },
      }));
      await succeed(client, "Txn", { success });
    }
  })();
  return () => {
    isStopped = true;
    return writing;
  };
}

test("inspect finds no problem in a busy member's store when it has the member's PID, or cannot write", async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const member = await startMember(t, { kind: "etcdlike", dataDir, prefix: asPidOne });
  await fill(clientOf(t, member), keyCount, 100);
  const stopWriting = keepWriting(t, member);
  const inspect = async (prefix: readonly [string, ...string[]]) => {
    const { code, stdout, stderr } = await run(prefix, "inspect", dataDir);
    assert.equal(code, 0, stdout + stderr);
    return (JSON.parse(stdout) as Inspection).warnings;
  };
  for (const prefix of [asPidOne, readOnly(dataDir)]) assert.deepEqual(await inspect(prefix), []);
  await stopWriting();
  await member.kill();
});

test("inspect finds a damaged record on a read-only mount", async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await etcdctl(member, "put", "key", "a value to damage");
  await fill(clientOf(t, member), 1_000, 100);
  await member.stop();
  const file = dataFileOf({ dataDir });
  writeFileSync(file, readFileSync(file, "latin1").replaceAll("to damage", "to DAMAGE"), "latin1");
  const { code, stdout } = await run(readOnly(dataDir), "inspect", dataDir);
  assert.equal(code, 1);
  assert.match((JSON.parse(stdout) as Inspection).problems[0]?.message ?? "", /the checksum is/);
});

test("export-datadir changes no file of its source, works on a read-only mount, and sees a running member there", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await etcdctl(member, "put", "key", "value");
  const exportTo = (prefix: readonly [string, ...string[]], name: string) =>
    run(prefix, "export-datadir", "--data-dir", dataDir, "--out", join(dir, name));
  assert.match((await exportTo(readOnly(dataDir), "early")).stderr, /lock is held by another process/);
  await member.kill();
  const before = await checksums(dataDir);
  for (const [name, prefix] of Object.entries({ readOnly: readOnly(dataDir), writable: asPidOne })) {
    const { code, stderr } = await exportTo(prefix, name);
    assert.equal(code, 0, stderr);
    assert.deepEqual(await checksums(dataDir), before);
    const etcd = await startMember(t, { kind: "etcd", dataDir: join(dir, name) });
    assert.equal(await etcdctl(etcd, "get", "key", "--print-value-only"), "value\n");
    await etcd.stop();
  }
  const status = await run(readOnly(dataDir), "snapshot", "status", dataDir);
  assert.equal(status.code, 0, status.stderr);
});

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`salvage reads the directory of a killed ${kind} on a read-only mount`, async (t) => {
    const dir = scratchDir(t);
    const [dataDir, file] = [join(dir, "data"), join(dir, "salvaged.db")];
    const member = await startMember(t, { kind, dataDir });
    await etcdctl(member, "put", "a", "1");
    const salvage = () => run(readOnly(dataDir), "snapshot", "salvage", dataDir, `--snapshot-file=${file}`);
    assert.match((await salvage()).stdout, /"error":.*(running|lock)/);
    await member.kill();
    const { code, stdout } = await salvage();
    assert.equal(code, 0, stdout);
    assert.equal(JSON.parse(await tool("etcdutl", "snapshot", "status", file, "-w", "json")).revision, 2);
  });
}
