// Members find each other through v3 discovery. The discovery service and one of the members are real etcd processes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type MemberKind, startMember } from "../../tools/member.ts";
import { clientOf, keyValue, put } from "../support/kv.ts";

test("members register at a discovery service until the cluster is full", { timeout: 300_000 }, async (t) => {
  const service = await startMember(t, { kind: "etcd" });
  const join = (name: string, kind: MemberKind, token = "one") =>
    startMember(t, {
      kind,
      flags: [
        ...["--name", name, "--initial-cluster", ""],
        ...["--discovery-token", token, "--discovery-endpoints", service.endpoint],
      ],
    });
  await assert.rejects(join("a", "etcdlike"), /discovery: size key not found/);
  await put(clientOf(t, service), "/_etcd/registry/one/_config/size", "3");
  const [first, , last] = await Promise.all([
    join("a", "etcdlike"),
    join("b", "etcd"),
    join("c", "etcdlike"),
  ]);
  await put(clientOf(t, first), "key", "value");
  assert.equal(await keyValue(clientOf(t, last), "key"), "value");
  await assert.rejects(join("d", "etcdlike"), /discovery: cluster is full/);
});
