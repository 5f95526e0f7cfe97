// etcd checks a transaction's permissions when it applies the entry, so a replay must decide as the archived release did.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type MemberClient, RequestError } from "../../../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../../../node/lib/bytes.ts";
import { leaseId, nodeId } from "../../../../node/lib/ids.ts";
import { SeededRandom } from "../../../../node/lib/random.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import {
  AlarmType,
  PermissionType,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
} from "../../../../node/wire/rpc.ts";
import { services } from "../../../../node/wire/services.ts";
import { etcdctl, etcdctlLines } from "../../../tools/etcdctl.ts";
import { connect, put, untilArchived } from "../support.ts";
import { archiveBeside, etcdTools, keysOf, restoredEtcd, startEtcd, urlOf } from "./support.ts";

const login = "--user=root:secret";
const rootLogin = { name: "root", password: "secret" };
const userLogin = { name: "u", password: "pw" };
const createUsers = ["user add root:secret", "user grant-role root root", "user add u:pw"];

const putOp = (key: string, more: Partial<PutRequest> = {}): RequestOp => ({
  request: { case: "requestPut", value: codecs.PutRequest.create({ key: utf8(key), ...more }) },
});
const nested = (op: RequestOp): RequestOp => ({
  request: { case: "requestTxn", value: codecs.TxnRequest.create({ success: [op] }) },
});
const deleteOp = (key: string, end: string): RequestOp => ({
  request: { case: "requestDeleteRange", value: { key: utf8(key), rangeEnd: utf8(end), prevKv: false } },
});

for (const [tool, expectedKeys] of [
  ["etcd-3.6.8", "a-full a-lease b-inside b-previous foreign other"],
  ["etcd", "b-inside other"],
] as const) {
  test(`a replay permits exactly the transactions that ${tool} has permitted`, async (t) => {
    const setup = await startEtcd(t, { tool, flags: ["--bcrypt-cost=4"] });
    const { first, location } = setup;
    const url = urlOf(first);
    await etcdctlLines(url, [
      ...createUsers,
      "role add r",
      "user grant-role u r",
      "role grant-permission r readwrite a --prefix",
      "role grant-permission r write b --prefix",
      "auth enable",
    ]);
    archiveBeside(t, first, location, [login]);
    await untilArchived([location], 1);
    const root = connect(t, url, { login: rootLogin });
    const user = connect(t, url, { login: userLogin });
    const attempt = (...success: RequestOp[]) =>
      user.call(services.kv.txn, codecs.TxnRequest.create({ success })).catch((error: unknown) => {
        if (!(error instanceof RequestError) || !/permission denied|space exceeded/.test(error.details))
          throw error;
      });
    const lease = leaseId(7n);
    await root.call(services.lease.leaseGrant, { ID: lease, TTL: 3_600 });
    await put(root, "other", "1", { lease });
    await attempt(putOp("a-lease", { lease }));
    await attempt(putOp("b-previous", { prevKv: true }));
    await attempt(nested(putOp("foreign")));
    await attempt(putOp("b-outside"), deleteOp("b9", "0"));
    await attempt(putOp("b-edge"), deleteOp("b2", "a"));
    await attempt(putOp("b-inside"), deleteOp("b9", "b1"));
    const alarm = { memberID: nodeId(1n), alarm: AlarmType.NOSPACE };
    await root.call(services.maintenance.alarm, codecs.AlarmRequest.create({ ...alarm, action: 1 }));
    await attempt(nested(putOp("a-full")));
    await root.call(services.maintenance.alarm, codecs.AlarmRequest.create({ ...alarm, action: 2 }));
    const keys = await etcdctl(url, login, "get", "", "--prefix", "--keys-only");
    assert.equal(keys.trim().split(/\s+/).join(" "), expectedKeys);

    await untilArchived([location], await put(root, "last", "1"));
    const restored = await restoredEtcd(t, setup);
    assert.deepEqual(await keysOf(restored.clientUrl, login), await keysOf(url, login));
  });
}

const roles = ["first", "second", "third"];
const sharedLease = leaseId(7n);

/** Returns a range over few keys, so that permissions often start at the same key, touch and overlap. */
function drawRange(random: SeededRandom, { mayReverse }: { readonly mayReverse: boolean }) {
  const keyAt = (position: number) => utf8(String.fromCharCode(0x61 + position));
  const start = random.below(12);
  const ends = [utf8(""), keyAt(start + 1), keyAt(start + 1 + random.below(4))];
  // Without an end, a deletion would remove the keys that record which transactions were applied.
  const end = random.below(2) === 0 && mayReverse ? keyAt(random.below(start + 1)) : ends[random.below(3)];
  return { key: keyAt(start), rangeEnd: end ?? utf8("") };
}

/** Gives the user new roles with random permissions. All of them may write the keys from "x" on. */
async function drawRoles(root: MemberClient, random: SeededRandom): Promise<void> {
  const { auth } = services;
  for (const name of roles) {
    await root.call(auth.roleDelete, { role: name });
    await root.call(auth.roleAdd, { name });
    await root.call(auth.userGrantRole, { user: userLogin.name, role: name });
    const perms = Array.from({ length: random.below(7) }, () => ({
      ...drawRange(random, { mayReverse: false }),
      permType: [PermissionType.READ, PermissionType.WRITE][random.below(4)] ?? PermissionType.READWRITE,
    }));
    const rest = { key: utf8("x"), rangeEnd: Uint8Array.of(0), permType: PermissionType.READWRITE };
    for (const perm of [...perms, rest]) await root.call(auth.roleGrantPermission, { name, perm });
  }
}

/** Returns a transaction with one random operation or compare, and a put of `marker` in both branches. */
function drawTxn(random: SeededRandom, marker: string): TxnRequest {
  const range = drawRange(random, { mayReverse: true });
  const prevKv = random.below(2) === 0;
  const requests: RequestOp["request"][] = [
    { case: "requestRange", value: codecs.RangeRequest.create(range) },
    { case: "requestDeleteRange", value: { ...range, prevKv } },
    { case: "requestPut", value: codecs.PutRequest.create({ key: range.key, prevKv, lease: sharedLease }) },
  ];
  const request = requests[random.below(4)];
  const txn = codecs.TxnRequest.create(
    request === undefined
      ? { compare: [codecs.Compare.create(range)] }
      : { [random.below(2) === 0 ? "success" : "failure"]: [{ request }] },
  );
  const { compare, success, failure } =
    random.below(4) === 0
      ? codecs.TxnRequest.create({ success: [{ request: { case: "requestTxn", value: txn } }] })
      : txn;
  return { compare, success: [putOp(marker), ...success], failure: [putOp(marker), ...failure] };
}

for (const [seed, tool] of [...etcdTools, "etcd-3.6.8", "etcdlike"].entries()) {
  test(`a replay decides random transactions under random permissions as ${tool} did`, async (t) => {
    const flags = ["--bcrypt-cost=4"];
    const setup = await startEtcd(t, tool === "etcdlike" ? { kind: tool, flags } : { tool, flags });
    const { first, location } = setup;
    const url = urlOf(first);
    await etcdctlLines(url, [...createUsers, ...roles.map((role) => `role add ${role}`), "auth enable"]);
    archiveBeside(t, first, location, [login]);
    await untilArchived([location], 1);
    const root = connect(t, url, { login: rootLogin });
    await root.call(services.lease.leaseGrant, { ID: sharedLease, TTL: 3_600 });
    const random = new SeededRandom(seed);
    const counts = { applied: 0, denied: 0 };
    for (let round = 0; round < 20; round++) {
      await drawRoles(root, random);
      const user = connect(t, url, { login: userLogin });
      for (let i = 0; i < 60; i++) {
        try {
          await user.call(services.kv.txn, drawTxn(random, `x-${round}-${i}`));
          counts.applied++;
        } catch (error) {
          if (!(error instanceof RequestError) || !error.details.includes("permission denied")) throw error;
          counts.denied++;
        }
      }
    }
    assert.ok(counts.applied > 200 && counts.denied > 200, JSON.stringify(counts));

    await untilArchived([location], await put(root, "last", "1"));
    const restored = await restoredEtcd(t, setup, { tool: tool === "etcd-3.7" ? tool : "etcd" });
    assert.deepEqual(await keysOf(restored.clientUrl, login), await keysOf(url, login));
  });
}
