// Three members apply one deletion of very many keys while clients write. Writes may time out meanwhile, because
// entries are applied in order. But the leader must not change, no acknowledged write may be lost, and all hashes must
// match.
import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../../node/lib/assert.ts";
import type { TestClient } from "../../conformance/client.ts";
import type { Message } from "../../conformance/messages.ts";
import { succeed } from "../../e2e/support/kv.ts";
import { freePorts } from "../../tools/ports.ts";
import { deleteAll, fill, keyOf } from "../bulk.ts";
import { expect, type Row, type RowRun, type Subject } from "../row-run.ts";

const betweenPutsMs = 10;
/** After the deletion, this many writes may still fail on a member, each after a few seconds. */
const failuresMax = 100;
/** A long election timeout, because four processes and possibly other suites share the machine. */
const longTimeoutFlags = ["--election-timeout", "5000"];

export const cluster: Row = {
  name: "cluster",
  unit: "keys deleted in one request on three members",
  size: 5_000_000,
  async run(rowRun) {
    const subjects = await startThree(rowRun);
    const first = must(subjects[0], "the cluster has members");
    await fill(first.member, { prefix: "k", count: rowRun.size, valueBytes: 8 });
    const termOf = async () => (await succeed(first.client, "Status", {}))["raftTerm"];
    const term = await termOf();
    const written = await rowRun.measure("delete all under writes", first, async () => {
      let isDeleted = false;
      const [keys] = await Promise.all([
        Promise.all(subjects.map(({ client }, i) => write(client, `w${i}/`, () => isDeleted))),
        deleteAll(first.client, { key: "k", range_end: "l" }).finally(() => (isDeleted = true)),
      ]);
      return keys.flat();
    });
    expect((await termOf()) === term, "the leader stays");
    const { header, kvs } = await succeed(first.client, "Range", { key: "k", range_end: "x" });
    const stored = new Set((kvs as Message[]).map(({ key }) => Buffer.from(key as Uint8Array).toString()));
    expect(
      written.every((key) => stored.has(key)),
      "every acknowledged key is there",
    );
    const revision = Number((header as Message)["revision"]);
    const hashes = await Promise.all(subjects.map(({ client }) => hashAt(client, revision)));
    expect(new Set(hashes).size === 1, `the members have one hash, not ${hashes}`);
  },
};

async function startThree(rowRun: RowRun): Promise<readonly Subject[]> {
  const all = [await freePorts(), await freePorts(), await freePorts()];
  const initial = all.map(({ peer }, i) => `m${i}=http://127.0.0.1:${peer}`).join(",");
  return Promise.all(
    all.map((ports, i) =>
      rowRun.start({ ports, flags: ["--name", `m${i}`, "--initial-cluster", initial, ...longTimeoutFlags] }),
    ),
  );
}

/** Puts keys until a put is acknowledged after the deletion, and returns the acknowledged keys. */
async function write(client: TestClient, prefix: string, isDeleted: () => boolean): Promise<string[]> {
  const keys: string[] = [];
  for (let i = 0, failures = 0; ; i++) {
    const isLate = isDeleted();
    const { ok } = await client.call("Put", { key: keyOf(prefix, i), value: "x" });
    if (ok) keys.push(keyOf(prefix, i));
    if (ok && isLate) return keys;
    if (isLate) expect(++failures < failuresMax, "every member accepts writes again");
    await delay(betweenPutsMs);
  }
}

async function hashAt(client: TestClient, revision: number): Promise<unknown> {
  // A linearizable read waits until the member has the revision.
  await succeed(client, "Range", { key: "k" });
  return (await succeed(client, "HashKV", { revision }))["hash"];
}
