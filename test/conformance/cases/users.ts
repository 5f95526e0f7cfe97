// Users, roles, tokens and permission checks with authentication enabled.
import type { Case, CaseRun } from "./run.ts";

const unknown = 2;
const invalidArgument = 3;
const permissionDenied = 7;
const failedPrecondition = 9;
const unauthenticated = 16;
const denied = "etcdserver: permission denied";
const noUser = "etcdserver: user name is empty";
const notAllowed = "etcdserver: invalid auth management";
/** A low bcrypt cost, because every case hashes passwords. */
const flags = ["--bcrypt-cost", "4"];

/** Adds root, and the user ada, who may read [a, c) and write [b, d). */
async function addUsers(t: CaseRun): Promise<void> {
  await t.ok("UserAdd", { name: "root", password: "secret" });
  await t.ok("UserGrantRole", { user: "root", role: "root" });
  await t.ok("UserAdd", { name: "ada", password: "first" });
  await t.ok("RoleAdd", { name: "r" });
  await t.ok("UserGrantRole", { user: "ada", role: "r" });
  for (const [permType, key, range_end] of [
    ["READ", "a", "c"],
    ["WRITE", "b", "d"],
  ]) {
    await t.ok("RoleGrantPermission", { name: "r", perm: { permType, key, range_end } });
  }
}

/** Expects every request to fail with the plain "permission denied" error. */
async function allDenied(t: CaseRun, calls: readonly (readonly [string, object])[]): Promise<void> {
  for (const [method, request] of calls) {
    await t.fails(method, request as Record<string, never>, permissionDenied, denied);
  }
}

export const userCases: readonly Case[] = [
  {
    name: "users, roles and permissions are added and removed, and each change raises the auth revision",
    flags,
    isFresh: true,
    async run(t) {
      await addUsers(t);
      await t.ok("AuthStatus", {}, { authRevision: 8 });
      await t.fails("UserAdd", { name: "ada" }, failedPrecondition, "etcdserver: user name already exists");
      await t.fails("RoleAdd", { name: "r" }, failedPrecondition, "etcdserver: role name already exists");
      await t.ok("UserGrantRole", { user: "ada", role: "r" });
      await t.ok("AuthStatus", {}, { authRevision: 8 });
      await t.ok("RoleGrantPermission", {
        name: "r",
        perm: { permType: "READWRITE", key: "a", range_end: "c" },
      });
      await t.ok("RoleGrantPermission", { name: "r", perm: { permType: "READ", key: "a", range_end: "\0" } });
      await t.ok("RoleGrantPermission", { name: "r", perm: { permType: "WRITE", key: "a", range_end: "c" } });
      for (let i = 0; i < 15; i++) {
        const perm = { permType: "READ", key: i % 2 === 0 ? "e" : "f", range_end: `g${i}` };
        await t.ok("RoleGrantPermission", { name: "r", perm });
      }
      await t.ok("RoleGet", { role: "r" });
      await t.ok("RoleRevokePermission", { role: "r", key: "a", range_end: "c" });
      await t.fails(
        "RoleRevokePermission",
        { role: "r", key: "a", range_end: "c" },
        failedPrecondition,
        "etcdserver: permission is not granted to the role",
      );
      await t.ok("RoleAdd", { name: "a-role" });
      await t.ok("RoleAdd", { name: "root" });
      await t.ok("UserGrantRole", { user: "ada", role: "a-role" });
      await t.ok("UserGet", { name: "ada" }, { roles: ["a-role", "r"] });
      await t.ok("RoleDelete", { role: "r" });
      await t.ok("UserGet", { name: "ada" }, { roles: ["a-role"] });
      await t.ok("RoleGet", { role: "root" });
      await t.fails(
        "UserRevokeRole",
        { name: "ada", role: "r" },
        failedPrecondition,
        "etcdserver: role is not granted to the user",
      );
      await t.ok("UserDelete", { name: "ada" });
      await t.ok("UserList", {}, { users: ["root"] });
      await t.ok("RoleList", {}, { roles: ["a-role", "root"] });
      await t.ok("AuthStatus", {});
    },
  },
  {
    name: "an authenticated user has the permissions of its roles, and anonymous requests are rejected",
    flags,
    isFresh: true,
    async run(t) {
      await t.fails("AuthEnable", {}, failedPrecondition, "etcdserver: root user does not exist");
      await t.ok("UserAdd", { name: "root", password: "secret" });
      await t.fails("AuthEnable", {}, failedPrecondition, "etcdserver: root user does not have root role");
      await t.ok("UserDelete", { name: "root" });
      await addUsers(t);
      await t.put("a", "1");
      await t.put("b", "2");
      await t.ok("AuthEnable", {});
      for (const [method, request] of [
        ["Range", { key: "a" }],
        ["Put", { key: "a" }],
        ["DeleteRange", { key: "a" }],
        ["Txn", { success: [{ request_range: { key: "a" } }] }],
        ["Compact", { revision: 1 }],
        ["LeaseGrant", { ID: 9, TTL: 600 }],
        ["LeaseRevoke", { ID: 9 }],
        ["LeaseTimeToLive", { ID: 9 }],
        ["LeaseLeases", {}],
        ["MemberList", {}],
        ["MemberRemove", { ID: 9 }],
        ["Status", {}],
        ["Hash", {}],
        ["HashKV", {}],
        ["Defragment", {}],
        ["Alarm", {}],
        ["Alarm", { action: "DEACTIVATE" }],
        ["MoveLeader", {}],
        ["Downgrade", {}],
        ["AuthStatus", {}],
        ["AuthDisable", {}],
        ["UserList", {}],
        ["UserGet", { name: "ada" }],
        ["RoleGet", { role: "r" }],
      ] as const) {
        await t.fails(method, request, invalidArgument, noUser);
      }
      await t.authenticate("ada", "first");
      await t.ok("Range", { key: "a", range_end: "c" }, { count: 2 });
      await t.put("c", "3");
      await t.ok("DeleteRange", { key: "b", range_end: "d" }, { deleted: 2 });
      await t.ok("UserGet", { name: "ada" }, { roles: ["r"] });
      await t.ok("RoleGet", { role: "r" });
      await t.ok("Status", {});
      await t.ok("MemberList", {});
      await t.ok("Alarm", {});
      await t.ok("LeaseGrant", { ID: 9, TTL: 600 }, { ID: 9 });
      await t.put("b", "4", { lease: 9 });
      await t.ok("LeaseTimeToLive", { ID: 9, keys: true }, { keys: ["b"] });
      await t.ok("LeaseRevoke", { ID: 9 });
      const nested = {
        request_txn: { success: [{ request_txn: { failure: [{ request_put: { key: "a" } }] } }] },
      };
      await allDenied(t, [
        ["Range", { key: "a", range_end: "d" }],
        ["Range", { key: "a", range_end: "\0" }],
        ["Put", { key: "a" }],
        ["Put", { key: "c", prev_kv: true }],
        ["DeleteRange", { key: "b", range_end: "d", prev_kv: true }],
        ["Txn", { compare: [{ key: "c", target: "VERSION" }] }],
        ["Txn", { success: [nested] }],
        ["Compact", { revision: 1 }],
        ["MemberRemove", { ID: 9 }],
        ["Hash", {}],
        ["HashKV", {}],
        ["Defragment", {}],
        ["Alarm", { action: "DEACTIVATE" }],
        ["MoveLeader", {}],
        ["Downgrade", {}],
        ["AuthStatus", {}],
        ["AuthEnable", {}],
        ["UserAdd", { name: "eve", password: "a" }],
        ["UserGet", { name: "root" }],
        ["RoleGet", { role: "root" }],
        ["RoleList", {}],
      ]);
      await t.authenticate("root", "secret");
      await t.ok("Range", { key: "\0", range_end: "\0" });
      await t.fails("UserDelete", { name: "root" }, invalidArgument, notAllowed);
      await t.fails("UserRevokeRole", { name: "root", role: "root" }, invalidArgument, notAllowed);
      await t.fails("RoleDelete", { role: "root" }, invalidArgument, notAllowed);
      await t.ok("AuthDisable", {});
      await t.authenticate();
      await t.ok("Range", { key: "a" }, { count: 1 });
    },
  },
  {
    name: "a user cannot use a lease that has keys outside the user's permissions",
    flags,
    isFresh: true,
    async run(t) {
      await addUsers(t);
      await t.ok("LeaseGrant", { ID: 5, TTL: 600 });
      await t.put("x", "1", { lease: 5 });
      await t.ok("AuthEnable", {});
      await t.authenticate("ada", "first");
      await t.ok("LeaseTimeToLive", { ID: 5 });
      await allDenied(t, [
        ["LeaseRevoke", { ID: 5 }],
        ["LeaseTimeToLive", { ID: 5, keys: true }],
        ["LeaseLeases", {}],
        ["Put", { key: "b", lease: 5 }],
        ["Txn", { failure: [{ request_put: { key: "b", lease: 5 } }] }],
      ]);
      const renewals = t.keepAlive();
      renewals.send({ ID: 5 });
      const end = await renewals.end();
      t.expect("the end of the renewals", end, { code: permissionDenied, text: denied });
    },
  },
  {
    name: "a watch needs read permission for its whole range, checked only at creation",
    flags,
    isFresh: true,
    async run(t) {
      await addUsers(t);
      await t.ok("AuthEnable", {});
      const text = (code: string, what: string) => `rpc error: code = ${code} desc = etcdserver: ${what}`;
      const rejection = { created: true, canceled: true, watch_id: -1 };
      const anonymous = t.watch();
      anonymous.create({ key: "a" });
      await anonymous.next({ ...rejection, cancel_reason: text("InvalidArgument", "user name is empty") });
      t.useToken("none.1");
      const forged = t.watch();
      forged.create({ key: "a" });
      await forged.next({ ...rejection, cancel_reason: text("Unauthenticated", "invalid auth token") });
      await t.authenticate("ada", "first");
      const watch = t.watch();
      for (const request of [{}, { key: "a", range_end: "\0" }, { key: "a", range_end: "d" }, { key: "c" }]) {
        watch.create(request);
        await watch.next({ ...rejection, cancel_reason: text("PermissionDenied", "permission denied") });
      }
      watch.create({ key: "b" });
      await watch.next({ created: true, canceled: undefined });
      await t.authenticate("root", "secret");
      await t.ok("RoleDelete", { role: "r" });
      await t.put("b", "1");
      await watch.next({ events: [{ kv: { key: "b" } }] });
    },
  },
  {
    name: "a token is valid until the password changes, and passwords follow bcrypt's limits",
    flags,
    isFresh: true,
    async run(t) {
      const wrong = "etcdserver: authentication failed, invalid user ID or password";
      await addUsers(t);
      await t.ok("UserAdd", { name: "cn", options: { no_password: true } });
      const long = "x".repeat(73);
      await t.fails(
        "UserAdd",
        { name: "eve", password: long },
        unknown,
        "bcrypt: password length exceeds 72 bytes",
      );
      await t.ok("AuthEnable", {});
      await t.fails("Authenticate", { name: "ada", password: "other" }, invalidArgument, wrong);
      await t.fails("Authenticate", { name: "eve", password: "" }, invalidArgument, wrong);
      await t.fails(
        "Authenticate",
        { name: "cn", password: "" },
        unknown,
        "auth: authentication failed, password was given for no password user",
      );
      await t.authenticate("ada", "first");
      await t.ok("Range", { key: "a" });
      const before = t.token;
      await t.authenticate("root", "secret");
      await t.ok("UserChangePassword", { name: "ada", password: "second" });
      t.useToken(before);
      const invalid = "etcdserver: invalid auth token";
      await t.fails("Range", { key: "a" }, unauthenticated, invalid);
      await t.fails("Put", { key: "b" }, unauthenticated, invalid);
      await t.authenticate("ada", "second");
      t.useToken(`Bearer ${t.token}`, "authorization");
      await t.ok("Range", { key: "a" });
      for (const token of ["", "a", "a.b", "a.1", "a.1.2"]) {
        t.useToken(token);
        await t.fails("Range", { key: "a" }, unauthenticated, invalid);
      }
    },
  },
];
