// Three members apply one deletion of very many keys while clients write. Writes may time out meanwhile, since entries are
// applied in order. But the leader stays, nothing that was acknowledged is lost, and all end with the same history.
import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../../node/lib/assert.ts";
import type { TestClient } from "../../conformance/client.ts";
import type { Message } from "../../conformance/messages.ts";
import { succeed } from "../../e2e/support/kv.ts";
import { freePorts } from "../../tools/ports.ts";
import { deleteAll, fill, keyOf } from "../bulk.ts";
import { hold, type Row, type Scene, type Subject } from "../scene.ts";

const betweenPutsMs = 10;
/** After the deletion a member may still refuse so many writes, each after some seconds. */
const refusalsMax = 100;
/** Four processes share the machine, and other suites may, too. */
const patient = ["--election-timeout", "5000"];

export const cluster: Row = {
  name: "cluster",
  unit: "keys deleted at once on three members",
  size: 5_000_000,
  async run(scene) {
    const subjects = await startThree(scene);
    const first = must(subjects[0], "the cluster has members");
    await fill(first.member, { prefix: "k", count: scene.size, valueBytes: 8 });
    const termOf = async () => (await succeed(first.client, "Status", {}))["raftTerm"];
    const term = await termOf();
    const written = await scene.measure("delete all under writes", first, async () => {
      let isDeleted = false;
      const [keys] = await Promise.all([
        Promise.all(subjects.map(({ client }, i) => write(client, `w${i}/`, () => isDeleted))),
        deleteAll(first.client, { key: "k", range_end: "l" }).finally(() => (isDeleted = true)),
      ]);
      return keys.flat();
    });
    hold((await termOf()) === term, "the leader stays");
    const { header, kvs } = await succeed(first.client, "Range", { key: "k", range_end: "x" });
    const stored = new Set((kvs as Message[]).map(({ key }) => Buffer.from(key as Uint8Array).toString()));
    hold(
      written.every((key) => stored.has(key)),
      "every acknowledged key is there",
    );
    const revision = Number((header as Message)["revision"]);
    const hashes = await Promise.all(subjects.map(({ client }) => hashAt(client, revision)));
    hold(new Set(hashes).size === 1, `the members have one hash, not ${hashes}`);
  },
};

async function startThree(scene: Scene): Promise<readonly Subject[]> {
  const all = [await freePorts(), await freePorts(), await freePorts()];
  const initial = all.map(({ peer }, i) => `m${i}=http://127.0.0.1:${peer}`).join(",");
  return Promise.all(
    all.map((ports, i) =>
      scene.start({ ports, flags: ["--name", `m${i}`, "--initial-cluster", initial, ...patient] }),
    ),
  );
}

/** Puts keys until one is acknowledged after the deletion, and returns those that were acknowledged. */
async function write(client: TestClient, prefix: string, isDeleted: () => boolean): Promise<string[]> {
  const keys: string[] = [];
  for (let i = 0, refusals = 0; ; i++) {
    const isLate = isDeleted();
    const { ok } = await client.call("Put", { key: keyOf(prefix, i), value: "x" });
    if (ok) keys.push(keyOf(prefix, i));
    if (ok && isLate) return keys;
    if (isLate) hold(++refusals < refusalsMax, "every member takes writes again");
    await delay(betweenPutsMs);
  }
}

async function hashAt(client: TestClient, revision: number): Promise<unknown> {
  // A linearizable read waits until the member has the revision.
  await succeed(client, "Range", { key: "k" });
  return (await succeed(client, "HashKV", { revision }))["hash"];
}
