// Repeatedly kills a member with SIGKILL at random moments under load, on one data directory. After each restart, every
// acknowledged write must exist at its acknowledged revision, every watched event must still be in the history, no
// write may be unrequested or partial, and the revision must not decrease. Finally the history is replayed into a real
// etcd, one transaction per revision, and both must return the same HashKV: at the latest revision, at several older
// ones, and after a compaction that another kill interrupts. The test fails if etcd cannot be built.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestClient } from "../../conformance/client.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { hashKv, revisionOf, succeed } from "../support/kv.ts";
import { type History, observe, readHistory, textOf } from "./history.ts";
import { Load, replay } from "./load.ts";

const rounds = isFull ? 50 : 5;
const writers = 8;
const killAfterMsMin = 50;
const killAfterMsMax = 900;
const leaseSeconds = 100_000;

/** Small segments and frequent snapshots, so that kills coincide with WAL rotations, snapshots and segment releases. */
const flags = [
  ...["--wal-segment-bytes", "262144", "--snapshot-count", "300", "--snapshot-catchup-entries", "50"],
];

test(`${rounds} rounds of kill -9 under load lose no acknowledged write`, async (t) => {
  const seed = Number(process.env["SEED"] ?? Math.floor(Math.random() * 2 ** 31));
  t.diagnostic(`SEED=${seed}`);
  const dataDir = `${scratchDir(t)}/data`;
  const random = new SeededRandom(seed);
  const history: History = new Map();
  const totals = { acknowledged: 0, indeterminate: 0, happenedAnyway: 0, watched: 0 };
  let current = 1;
  let member = await startOn(t, dataDir);
  for (let round = 0; round < rounds; round++) {
    const client = new TestClient(member.endpoint);
    const lease = 1000 + round;
    await succeed(client, "LeaseGrant", { ID: lease, TTL: leaseSeconds });
    const load = new Load(client, { random, round, lease });
    const watched = await observe(client);
    const killAfterMs = killAfterMsMin + random.below(killAfterMsMax - killAfterMsMin);
    const killed = member;
    await load.run(writers, killAfterMs, () => killed.kill());
    client.close();

    member = await startOn(t, dataDir);
    const reader = new TestClient(member.endpoint);
    const added = await readHistory(reader, current + 1);
    const now = revisionOf(await succeed(reader, "Range", { key: "none" }));
    const where = `round ${round}, killed after ${killAfterMs} ms`;
    assert.ok(now >= load.highestRevision, `${where}: revision ${now} after ${load.highestRevision}`);
    assert.deepEqual(
      [...added.keys()],
      Array.from({ length: now - current }, (_, i) => current + 1 + i),
      `${where}: every revision has its changes, in order`,
    );
    totals.happenedAnyway += checkRound(load, added, where);
    for (const [revision, changes] of watched) {
      assert.equal(textOf(added.get(revision)), textOf(changes), `${where}: watched at ${revision}`);
    }
    assert.equal(await grantedSeconds(reader, lease), leaseSeconds, `${where}: the lease`);
    for (const [revision, changes] of added) history.set(revision, changes);
    totals.acknowledged += load.acknowledged.length;
    totals.indeterminate += load.indeterminate.length;
    totals.watched += watched.size;
    current = now;
    reader.close();
  }
  await member.kill();
  assert.ok(totals.acknowledged > rounds * 20, "there was a load");
  assert.ok(totals.watched > 0, "watchers saw something");
  t.diagnostic(
    `${rounds} rounds: ${totals.acknowledged} acknowledged writes are all there; of ${totals.indeterminate} without ` +
      `a response ${totals.happenedAnyway} happened; ${totals.watched} revisions watched; revision ${current}`,
  );
  await compareWithEtcd(t, { dataDir, history, current, random });
});

function startOn(t: TestContext, dataDir: string): Promise<Member> {
  return startMember(t, { kind: "etcdlike", dataDir, flags });
}

/**
 * Checks that the history has the acknowledged writes, and otherwise only complete indeterminate ones. Counts the
 * latter.
 */
function checkRound(load: Load, added: History, where: string): number {
  const unexplained = new Map(added);
  for (const { revision, changes } of load.acknowledged) {
    assert.equal(textOf(added.get(revision)), textOf(changes), `${where}: acknowledged at ${revision}`);
    unexplained.delete(revision);
  }
  const indeterminate = load.indeterminate.map(textOf);
  for (const [revision, changes] of unexplained) {
    const at = indeterminate.indexOf(textOf(changes));
    assert.ok(
      at >= 0,
      `${where}: revision ${revision} has changes that no writer requested: ${textOf(changes)}`,
    );
    indeterminate.splice(at, 1);
  }
  return unexplained.size;
}

async function grantedSeconds(client: TestClient, lease: number): Promise<number> {
  return Number((await succeed(client, "LeaseTimeToLive", { ID: lease }))["grantedTTL"]);
}

interface Replayed {
  readonly dataDir: string;
  readonly history: History;
  readonly current: number;
  readonly random: SeededRandom;
}

async function compareWithEtcd(
  t: TestContext,
  { dataDir, history, current, random }: Replayed,
): Promise<void> {
  const etcd = await startMember(t, { kind: "etcd", flags: ["--unsafe-no-fsync"] });
  const reference = new TestClient(etcd.endpoint);
  for (let round = 0; round < rounds; round++) {
    await succeed(reference, "LeaseGrant", { ID: 1000 + round, TTL: leaseSeconds });
  }
  for (let revision = 2; revision <= current; revision++) {
    const changes = must(history.get(revision), "the history has every revision", { revision });
    assert.equal(await replay(reference, changes), revision);
  }

  const member = await startOn(t, dataDir);
  const subject = new TestClient(member.endpoint);
  const revisions = [current, ...Array.from({ length: 8 }, () => 2 + random.below(current - 2))];
  for (const revision of revisions) {
    assert.equal(await hashKv(subject, revision), await hashKv(reference, revision), `HashKV at ${revision}`);
  }
  const compacted = Math.floor(current / 2);
  await succeed(subject, "Compact", { revision: compacted });
  subject.close();
  await member.kill();
  await succeed(reference, "Compact", { revision: compacted, physical: true });

  const compared = [current, compacted, compacted + Math.floor((current - compacted) / 2)];
  const taken = await Promise.all(compared.map((revision) => hashKv(reference, revision)));
  reference.close();
  await etcd.kill();
  const etcdAgain = await startMember(t, { kind: "etcd", dataDir: etcd.dataDir, ports: etcd.ports });
  const restarted = new TestClient(etcdAgain.endpoint);
  const afresh = await Promise.all(compared.map((revision) => hashKv(restarted, revision)));
  restarted.close();

  const again = await startOn(t, dataDir);
  const last = new TestClient(again.endpoint);
  assert.equal(revisionOf(await succeed(last, "Range", { key: "none" })), current);
  for (const [i, revision] of compared.entries()) {
    const hash = await hashKv(last, revision);
    // The hash that a compaction caches is lost on restart, unless the kill interrupted the compaction and it ran
    // again.
    const isKnown = hash === taken[i] || hash === afresh[i];
    assert.ok(
      isKnown,
      `HashKV at ${revision}, compacted at ${compacted}: ${hash}, not ${taken[i]} or ${afresh[i]}`,
    );
  }
  t.diagnostic(
    `HashKV equals a replay into etcd at ${revisions.length} revisions, and at 3 after a compaction`,
  );
  last.close();
}
