// Tests a migration from etcd in the simulated cluster. It throws at a change that precedes the snapshot, lowers the fault
// tolerance, or removes a source member without confirmation. crash-safety.long.test.ts adds the crashes.
import assert from "node:assert/strict";
import { generateKeyPairSync, sign } from "node:crypto";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { ApiError } from "../../kube/client.ts";
import { readJwt } from "../accounts/jwt.ts";
import { aborted, completed } from "../testing/migration-scenarios.ts";
import { Run } from "../testing/run.ts";
import { addressOfOld, OldCluster, peerUrlOfOld } from "../testing/source.ts";

function begin(count = 3, spec: object = {}): readonly [Run, OldCluster] {
  const run = new Run({ spec });
  return [run, new OldCluster(run, count)];
}

const migrateFrom = (fields: object) => ({ bootstrap: { migrateFrom: fields } });

test("a dry run reports every check and changes nothing", async () => {
  const [run, old] = begin();
  const before = old.state;
  old.setGoal("Check");
  await old.reach("Checked");
  await run.runFor(120);
  assert.equal(old.migration?.checks?.filter(({ passed }) => passed).length, 10);
  assert.match(run.condition("Ready")?.message ?? "", /all checks passed/);
  assert.deepEqual([old.state, run.sim.history, run.sim.api.all("etcdlikesnapshots")], [before, [], []]);
  assert.ok(await run.isStable());
});

const problems: readonly (readonly [string, RegExp, (run: Run, old: OldCluster) => unknown])[] = [
  [
    "Connection",
    /wrong password/,
    (run) => run.sim.accounts.users.set("root", { password: "other", roles: ["root"] }),
  ],
  ["Connection", /Secret old does not exist/, (run) => run.sim.api.erase("secrets", "old")],
  ["Connection", /must be set for https/, (run) => run.set(migrateFrom({ endpoints: ["https://old:2379"] }))],
  ["Versions", /3.4.37, but only/, (_, old) => Object.assign(old, { version: "3.4.37" })],
  ["Health", /old-2 does not respond/, (run) => run.sim.kill(addressOfOld(2))],
  ["Alarms", /NOSPACE/, (run) => run.sim.fullMembers.add("a001")],
  ["Size", /raise spec.storage.size/, (run) => run.set({ options: { quotaBackendBytes: 900_000 } })],
  ["FaultTolerance", /at least 3/, (run) => run.set({ replicas: 1 })],
  ["Authentication", /Secret key does not exist/, (run) => run.set({ auth: { jwt: { secretName: "key" } } })],
  [
    "HandOver",
    /Service old exists/,
    (run) => run.set(migrateFrom({ takeOver: { services: ["old-headless"] } })),
  ],
  ["HandOver", /does not list/, (run) => run.set({ services: { aliases: [] } })],
  ["HandOver", /StatefulSet old does not exist/, (run) => run.sim.api.erase("statefulsets", "old")],
  [
    "HandOver",
    /would delete its PVCs/,
    (run) =>
      run.sim.api.edit("statefulsets", "old", {
        spec: { persistentVolumeClaimRetentionPolicy: { whenScaled: "Delete" } },
      }),
  ],
  ["HandOver", /connect without TLS/, (run) => run.set({ tls: { client: { mode: "Server" } } })],
  [
    "Peers",
    /set migrateFrom.peerTls for https/,
    (run) => run.set(migrateFrom({ peerTls: { source: "SelfSigned" } })),
  ],
  ["Peers", /did not connect/, (_, old) => Object.assign(old, { peerProblem: "the member did not connect" })],
];

for (const [name, text, breakCheck] of problems) {
  test(`a migration is blocked when the check ${name} fails with: ${text.source}`, async () => {
    const [run, old] = begin();
    breakCheck(run, old);
    await run.runFor(10);
    const failed = old.migration?.checks?.find(({ passed }) => !passed);
    assert.deepEqual([old.migration?.phase, failed?.name, run.sim.history], ["Checking", name, []]);
    assert.match(failed?.message ?? "", text);
    assert.match(run.condition("Ready")?.message ?? "", text);
    assert.ok(await run.isStable());
  });
}

test("a migration retries a failed peer check, and needs a new snapshot if its snapshot fails verification", async () => {
  const [run, old] = begin();
  Object.assign(old, { peerProblem: "no route", isSnapshotSound: false });
  await run.runFor(10);
  old.peerProblem = undefined;
  await run.until(() => /not a verified snapshot/.test(run.condition("Ready")?.message ?? ""));
  old.isSnapshotSound = true;
  run.sim.api.erase("etcdlikesnapshots", old.migration?.snapshot ?? "");
  await old.reach("Paused");
});

for (const [count, replicas, votersAtPause] of [
  [1, 1, 0],
  [2, 3, 1],
  [4, 3, 3],
  ...(isFull
    ? ([
        [1, 3, 0],
        [3, 3, 2],
        [3, 5, 2],
        [5, 5, 4],
      ] as const)
    : []),
] as const) {
  test(`a migration from ${count} to ${replicas} members promotes ${votersAtPause} new members before the user confirms`, async () => {
    const [run, old] = begin(count, { replicas });
    await old.reach("Paused");
    await run.runFor(30);
    assert.equal(run.sim.entries.filter(({ isLearner }) => !isLearner).length, count + votersAtPause);
    assert.equal(run.sim.leaderName()?.startsWith("c-"), votersAtPause > 0);
    assert.deepEqual(
      [run.condition("Ready")?.reason, run.condition("Available")?.reason],
      ["MigrationPaused", "QuorumHealthy"],
    );
    assert.equal(run.condition("Degraded")?.status, "False");
    assert.deepEqual([old.replicas, old.hostNames, run.warnings], [count, [], []]);
    assert.ok(await run.isStable());
    old.setGoal("Complete");
    await completed(run, old);
  });
}

test("aborting a migration at any moment before it removes a source member leaves the source cluster unchanged", async () => {
  for (let changes = 0, isOver = false; !isOver; changes += isFull ? 2 : 11) {
    // The goal changes in the middle of a reconcile, as it does when a user edits the object.
    const run: Run = new Run({
      spec: {},
      crash: () => {
        if (run.changes === changes + 1) old.setGoal("Abort");
        return "no";
      },
    });
    const old = new OldCluster(run);
    const before = old.state;
    old.setGoal("Complete");
    await run.until(() => old.migration?.phase === "Aborted" || old.migration?.phase === "Removing");
    isOver = old.migration?.phase === "Removing";
    if (isOver) assert.ok(changes > 40);
    else await aborted(run, old, before);
  }
});

test("an aborted migration starts again with a new snapshot", async () => {
  const [run, old] = begin();
  const before = old.state;
  await old.reach("Paused");
  await aborted(run, old, before);
  assert.doesNotMatch(run.warnings.join(), /Bootstrapping/);
  old.setGoal("Complete");
  await completed(run, old);
  assert.equal(run.sim.api.all("etcdlikesnapshots").length, 2);
});

test("a paused migration replaces a new member that loses its data, and postpones restores and scaling to 0", async () => {
  const [run, old] = begin();
  await old.reach("Paused");
  const lost = run.sim.leaderName() ?? "";
  run.sim.wipe(lost);
  await run.until(() => !run.sim.podNames().includes(lost));
  await run.until(() => old.migration?.phase === "Paused" && run.sim.entries.length === 6);
  const pods = run.sim.podNames();
  await run.restore("back");
  run.set({ replicas: 0 });
  await run.runFor(30);
  assert.deepEqual(run.sim.podNames(), pods);
  old.setGoal("Complete");
  await run.runFor(30);
  assert.match(
    run.condition("Ready")?.message ?? "",
    /not removing the source's members: spec.replicas is 0/,
  );
});

test("a migration removes an unreachable source member first, and removes it again if it is added back", async () => {
  const [run, old] = begin();
  await old.reach("Paused");
  old.setGoal("Complete");
  await old.reach("Removing");
  run.sim.kill(addressOfOld(0));
  await run.until(() => !old.names.includes("old-0"));
  assert.deepEqual([old.names, old.replicas], [["old-1", "old-2"], 3]);
  run.sim.addForeign({ name: "", peerUrl: peerUrlOfOld(0) });
  await completed(run, old);
  assert.match(JSON.stringify(run.sim.api.all("pods")), /"ETCD_BLOCKED_PEER_URLS","value":"http:\/\/old-0\./);
});

test("a paused migration stays paused, and a completed migration stays completed, when the cluster's status is lost", async () => {
  const [run, old] = begin();
  await old.reach("Paused");
  await run.recreateWithOrphans();
  await old.reach("Paused");
  assert.equal(old.names.length, 3);
  old.setGoal("Complete");
  await completed(run, old);
  const uids = () => run.sim.api.all("pods").map(({ metadata }) => metadata.uid);
  const before = uids();
  await run.recreateWithOrphans();
  await completed(run, old);
  assert.deepEqual(uids(), before);
});

test("a migration changes no etcd users until it is completed, and keeps root's password", async () => {
  const [run, old] = begin(3, { auth: { enabled: true } });
  await old.reach("Paused");
  assert.deepEqual([...run.sim.accounts.users.keys()], ["root"]);
  old.setGoal("Complete");
  await completed(run, old);
  assert.deepEqual([...run.sim.accounts.users.keys()], ["root", "etcdlike-operator"]);
  assert.equal(run.sim.accounts.users.get("root")?.password, "secret");
});

test("the per-member host names of an alias Service follow a member replacement, and are deleted with the alias", async () => {
  const run = new Run({ spec: {} });
  run.set({ services: { aliases: [{ name: "all", port: 2379, ordinals: { prefix: "p", count: 4 } }] } });
  const { api } = run.sim;
  const published = () =>
    (api.get("endpointslices", "all-etcdlike")?.["endpoints"] ?? []) as { addresses: string[] }[];
  const leadsToAllPods = () => {
    const addresses = api.all("pods").map((pod) => (pod["status"] as { podIP: string } | undefined)?.podIP);
    assert.deepEqual(new Set(published().flatMap((one) => one.addresses)), new Set(addresses));
    assert.equal(published().length, 4);
  };
  await run.until(() => run.isReady());
  await run.runFor(2);
  leadsToAllPods();
  const [lost = ""] = run.sim.podNames();
  run.sim.wipe(lost);
  await run.until(() => !run.sim.podNames().includes(lost) && run.isReady());
  await run.runFor(2);
  leadsToAllPods();
  run.set({ services: { aliases: null } });
  await run.until(() => run.isReady());
  assert.deepEqual([api.get("services", "all"), api.all("endpointslices")], [undefined, []]);
});

test("a JWT passes verification only with its own signing key, and a simple token is not parsed as a JWT", () => {
  const [own, other] = [1, 2].map(() => generateKeyPairSync("ec", { namedCurve: "P-256" }));
  assert.ok(own && other);
  const signed = [{ alg: "ES256" }, { username: "root" }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  const signature = sign("sha256", Buffer.from(signed), { key: own.privateKey, dsaEncoding: "ieee-p1363" });
  const token = `${signed}.${signature.toString("base64url")}`;
  const keys = [own.publicKey, other.publicKey, generateKeyPairSync("ed25519").publicKey, undefined];
  assert.deepEqual(
    keys.map((key) => readJwt(token, key)?.isVerified),
    [true, false, false, false],
  );
  assert.equal(readJwt("sOmEtOkEn.17", own.publicKey), undefined);
});

const slicesAreForbidden = (run: Run) => {
  const { admit } = run.sim.api;
  run.sim.api.admit = (plural, object) => {
    const message = "endpoint address 10.0.0.1 is not allowed";
    if (plural === "endpointslices") throw new ApiError({ status: 403, reason: "Forbidden", message });
    admit(plural, object);
  };
  return () => Object.assign(run.sim.api, { admit });
};
const dnsResponds = (addresses: readonly string[]) => (run: Run) => {
  const { resolve } = run;
  run.resolve = () => addresses;
  return () => Object.assign(run, { resolve });
};

const unresolved = /trial-0\.c-trial\.default\.svc does not resolve/;

for (const [problem, cause, message] of [
  [
    "the platform rejects its EndpointSlice",
    slicesAreForbidden,
    /c-trial-etcdlike is missing: .* not allowed/,
  ],
  ["DNS ignores EndpointSlices", dnsResponds([]), unresolved],
  ["DNS has a wildcard record", dnsResponds(["192.0.2.1"]), unresolved],
] as const) {
  test(`no source member is removed while a headless alias would not resolve because ${problem}`, async () => {
    const [run, old] = begin();
    const repair = cause(run);
    old.setGoal("Complete");
    await run.until(() => run.sim.entries.filter(({ isLearner }) => !isLearner).length === 6);
    await run.runFor(300);
    assert.deepEqual([old.migration?.phase, old.names.length, old.replicas], ["Joining", 3, 3]);
    assert.match(run.condition("Progressing")?.message ?? "", message);
    repair();
    await completed(run, old);
    assert.equal(run.sim.api.get("services", "c-trial"), undefined);
  });
}

test("a migration that takes over no headless Service does not depend on DNS", async () => {
  const [run, old] = begin();
  run.resolve = () => [];
  run.set({ services: { aliases: [{ name: "old", port: 2379 }] } });
  run.set(migrateFrom({ takeOver: { services: ["old"] }, goal: "Complete" }));
  await old.reach("Completed");
});
