// The operator's client reads and changes users and roles, on a real etcd and on etcdlike.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { GrpcMembers } from "../../operator/member/grpc-members.ts";
import type { AuthChange } from "../../operator/model/accounts.ts";
import { Cluster } from "../tools/cluster.ts";
import { type MemberKind, start } from "../tools/member.ts";

const orders = { access: "ReadWrite", key: "2f6f72646572732f", rangeEnd: "2f6f726465727330" } as const;
const all = { access: "Read", key: "00", rangeEnd: "00" } as const;

for (const kind of ["etcd", "etcdlike"] satisfies readonly MemberKind[]) {
  test(`the operator changes and reads back users, roles and passwords on ${kind}`, async (t) => {
    const member = await start({ kind });
    const members = new GrpcMembers();
    t.after(async () => {
      members.close();
      await member.stop();
    });
    const [own, root] = [
      { name: "etcdlike-operator", password: "o" },
      { name: "root", password: "r" },
    ];
    const at = { address: member.endpoint, logins: [own, root] };
    const change = async (...changes: readonly (readonly [AuthChange, string?])[]) => {
      // Each change must be idempotent, because the operator repeats it after a crash.
      for (const [one, password] of changes) {
        await members.changeAuth(at, one, password);
        await members.changeAuth(at, one, password);
      }
    };
    assert.deepEqual(await members.readAuth(at), { isEnabled: false, users: new Map(), roles: new Map() });
    await change(
      [{ kind: "AddRole", role: "orders" }],
      [{ kind: "GrantPermission", role: "orders", permission: { ...orders, access: "Read" } }],
      [{ kind: "GrantPermission", role: "orders", permission: orders }],
      [{ kind: "GrantPermission", role: "orders", permission: all }],
      [{ kind: "AddUser", user: "root", secret: "s" }, "r"],
      [{ kind: "GrantRole", user: "root", role: "root" }],
      [{ kind: "Enable" }],
      [{ kind: "AddUser", user: "shop", secret: "s" }, "s"],
      [{ kind: "AddUser", user: "certified" }],
      [{ kind: "GrantRole", user: "shop", role: "orders" }],
    );
    const state = await members.readAuth(at);
    assert.deepEqual([state.isEnabled, state.authenticatedAs], [true, "root"]);
    assert.deepEqual([...state.users].toSorted(), [
      ["certified", []],
      ["root", ["root"]],
      ["shop", ["orders"]],
    ]);
    assert.deepEqual(
      state.roles.get("orders")?.toSorted((a, b) => (a.key < b.key ? -1 : 1)),
      [all, orders],
    );

    await change(
      [{ kind: "AddUser", user: own.name, secret: "s" }, "old"],
      [{ kind: "GrantRole", user: own.name, role: "root" }],
      [{ kind: "SetPassword", user: own.name, secret: "s" }, "o"],
      [{ kind: "RevokePermission", role: "orders", permission: all }],
      [{ kind: "RevokeRole", user: "shop", role: "orders" }],
      [{ kind: "DeleteUser", user: "certified" }],
      [{ kind: "SetPassword", user: "root", secret: "s" }, "changed"],
    );
    assert.equal((await members.readAuth(at)).authenticatedAs, own.name);
    const { probe, memberList } = await members.probeMember(at);
    assert.ok(probe.hasResponded && memberList?.members.length === 1);
    await change([{ kind: "DeleteRole", role: "orders" }], [{ kind: "DeleteUser", user: "shop" }]);
    const later = await members.readAuth(at);
    assert.deepEqual(
      [[...later.users.keys()].toSorted(), later.roles.has("orders")],
      [[own.name, "root"], false],
    );

    for (const logins of [[], [{ name: "root", password: "r" }]]) {
      const rejected = (await members.probeMember({ address: member.endpoint, logins })).probe;
      assert.ok(!rejected.hasResponded && rejected.isLoginRejected === true, JSON.stringify(rejected));
    }
    await change([{ kind: "Disable" }]);
    assert.deepEqual((await members.readAuth(at)).isEnabled, false);
    assert.ok((await members.probeMember({ address: member.endpoint })).probe.hasResponded);
  });
}

for (const kind of ["etcd", "etcdlike"] satisfies readonly MemberKind[]) {
  test(`the operator probes an ${kind} learner with a token from a voter when authentication is enabled`, async (t) => {
    const cluster = await Cluster.start({ kinds: [kind] });
    const members = new GrpcMembers();
    t.after(async () => {
      members.close();
      await cluster.stop();
    });
    const logins = [{ name: "root", password: "r" }];
    const voter = { address: cluster.members[0]?.process?.endpoint ?? "", logins };
    const learner = await cluster.reserve(kind);
    await members.addLearner(voter, learner.peerUrl);
    await cluster.run(learner, "existing");
    await members.changeAuth(voter, { kind: "AddUser", user: "root", secret: "s" }, "r");
    await members.changeAuth(voter, { kind: "GrantRole", user: "root", role: "root" });
    await members.changeAuth(voter, { kind: "Enable" });
    const at = { address: learner.process?.endpoint ?? "", logins };
    await eventually("the probe reports that it needs a voter", async () => {
      const { probe } = await members.probeMember(at);
      return !probe.hasResponded && probe.needsVoter === true;
    });
    await eventually("the learner responds", async () => {
      const { probe } = await members.probeMember({ ...at, loginAt: voter });
      return probe.hasResponded && probe.isLearner;
    });
  });
}
