import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { keyBytesMax } from "../../storage/lmdb/environment.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import { type InternalRaftRequest, PermissionType } from "../../wire/rpc.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { type AuthRejection, AuthStore } from "./auth-store.ts";

const addUser = (name: string, fields: object = {}): Partial<InternalRaftRequest> => ({
  authUserAdd: codecs.AuthUserAddRequest.create({ name, hashedPassword: btoa("hash"), ...fields }),
});
const addRole = (name: string): Partial<InternalRaftRequest> => ({ authRoleAdd: { name } });
const grantRole = (user: string, role: string): Partial<InternalRaftRequest> => ({
  authUserGrantRole: { user, role },
});
const grant = (name: string, permType: number, key: string, rangeEnd = ""): Partial<InternalRaftRequest> => ({
  authRoleGrantPermission: { name, perm: { permType, key: utf8(key), rangeEnd: utf8(rangeEnd) } },
});
const enable: Partial<InternalRaftRequest> = { authEnable: {} };

/** An auth store with the users root and ada. Ada may read [a, c) and write [b, d). */
function setup() {
  const backend = new Overlay(new MemoryEngine());
  const revoked: (string | undefined)[] = [];
  const auth = new AuthStore(backend, (name) => revoked.push(name));
  const change = (...requests: readonly Partial<InternalRaftRequest>[]): void => {
    for (const request of requests) assert.equal(auth.change(request), undefined, JSON.stringify(request));
  };
  change(addUser("root"), grantRole("root", "root"), addUser("ada"), addRole("r"), grantRole("ada", "r"));
  change(grant("r", PermissionType.READ, "a", "c"), grant("r", PermissionType.WRITE, "b", "d"));
  return { backend, auth, change, signedOut: revoked };
}

test("every change increments the auth revision, except rejected changes and no-ops", () => {
  const { auth, change } = setup();
  const before = auth.revision;
  assert.equal(before, 8);
  change(grantRole("ada", "r"), { authDisable: {} }, enable, enable);
  assert.equal(auth.revision, before);
  assert.equal(auth.change(addUser("ada")), "userExists");
  assert.equal(auth.revision, before);
  change({ authDisable: {} });
  assert.equal(auth.revision, before + 1);
});

test("enabling auth requires a root user with the root role, and neither can be deleted while auth is enabled", () => {
  const { auth, change } = setup();
  change({ authUserRevokeRole: { name: "root", role: "root" } });
  assert.equal(auth.change(enable), "rootRoleNotExist");
  change({ authUserDelete: { name: "root" } });
  assert.equal(auth.change(enable), "rootUserNotExist");
  change(addUser("root"), grantRole("root", "root"), addRole("root"), enable);
  for (const request of [
    { authUserDelete: { name: "root" } },
    { authUserRevokeRole: { name: "root", role: "root" } },
    { authRoleDelete: { role: "root" } },
  ]) {
    assert.equal(auth.change(request), "invalidAuthManagement", JSON.stringify(request));
  }
});

test("a user has the union of its roles' permissions at the current auth revision", () => {
  const { auth, change } = setup();
  const requester = (username: string, authRevision = auth.revision) => ({ username, authRevision });
  assert.equal(
    auth.authorize({ username: "", authRevision: 0 }, "write", utf8("x")),
    undefined,
    "auth is still disabled",
  );
  change(enable);
  const table: readonly (readonly [string, "read" | "write", string, string, AuthRejection | undefined])[] = [
    ["ada", "read", "a", "c", undefined],
    ["ada", "read", "a", "d", "permissionDenied"],
    ["ada", "write", "a", "", "permissionDenied"],
    ["ada", "write", "c", "", undefined],
    ["root", "write", "x", "\0", undefined],
    ["eve", "read", "a", "", "permissionDenied"],
  ];
  for (const [name, action, key, end, expected] of table) {
    assert.equal(
      auth.authorize(requester(name), action, utf8(key), utf8(end)),
      expected,
      `${name} ${action} ${key}`,
    );
  }
  assert.equal(auth.authorize({ username: "", authRevision: 0 }, "read", utf8("a")), "userEmpty");
  const before = requester("ada");
  change({ authRoleRevokePermission: { role: "r", key: utf8("a"), rangeEnd: utf8("c") } });
  assert.equal(auth.authorize(before, "read", utf8("a")), "authOldRevision");
  assert.equal(auth.authorize(requester("ada"), "read", utf8("a")), "permissionDenied");
  assert.deepEqual(
    ["root", "ada", "eve", ""].map((name) => auth.authorizeRoot(requester(name))),
    [undefined, "permissionDenied", "userNotFound", "userEmpty"],
  );
});

test("deleting a role removes the role and its permissions from its users", () => {
  const { auth, change } = setup();
  change(enable, { authRoleDelete: { role: "r" } });
  assert.deepEqual(auth.records.user("ada")?.roles, []);
  const requester = { username: "ada", authRevision: auth.revision };
  assert.equal(auth.authorize(requester, "read", utf8("a")), "permissionDenied");
});

test("a password change or deletion revokes the user's tokens, and disabling auth revokes all tokens", () => {
  const { auth, change, signedOut: revoked } = setup();
  const authUserChangePassword = { name: "ada", password: "", hashedPassword: btoa("other") };
  change({ authUserChangePassword }, enable);
  assert.equal(textOf(auth.records.user("ada")?.password ?? utf8("")), "other");
  change({ authUserDelete: { name: "ada" } }, { authDisable: {} });
  assert.deepEqual(revoked, ["ada", "ada", undefined]);
});

test("a noPassword user cannot be given a password or authenticate with one", () => {
  const { auth, change } = setup();
  change(addUser("cn", { options: { noPassword: true } }), enable);
  change({ authUserChangePassword: { name: "cn", password: "", hashedPassword: btoa("other") } });
  assert.equal(auth.records.user("cn")?.password.length, 0);
  assert.deepEqual(
    ["cn", "eve", "ada"].map((name) => auth.checkLogin(name)),
    ["authFailed", "authFailed", undefined],
  );
  assert.equal(auth.change(addUser("odd", { hashedPassword: "no base64" })), "noPasswordUser");
});

test("a reopened or restored store reports the persisted auth state", () => {
  const { backend, auth, change } = setup();
  change(enable);
  const again = new AuthStore(backend);
  assert.deepEqual([again.isEnabled, again.revision], [true, auth.revision]);
  backend.put("auth", utf8("authEnabled"), Uint8Array.of(0));
  backend.put("auth", utf8("authRevision"), Uint8Array.of(0, 0, 0, 0, 0, 0, 1, 4));
  again.restored();
  assert.deepEqual([again.isEnabled, again.revision], [false, 260]);
});

test("supports names above the engine's key size limit, and rejects names that etcd cannot store", () => {
  const { auth, backend, change } = setup();
  const names = [4_025, 4_026, 4_027, 32_768].map((bytes) => "x".repeat(bytes));
  for (const name of names.toReversed()) change(addUser(name), addRole(name), grantRole(name, name));
  const cursor = backend.cursor("authUsers", { start: utf8("x") });
  while (cursor.next()) assert.ok(cursor.key.length <= keyBytesMax);
  for (const [i, name] of [...names.entries()].reverse()) {
    assert.deepEqual(auth.records.userNames(), ["ada", "root", ...names.slice(0, i + 1)]);
    assert.equal(auth.hasRole(name, name), true);
    change({ authRoleDelete: { role: name } });
    assert.deepEqual(auth.records.user(name)?.roles, []);
    change({ authUserDelete: { name } });
    assert.equal(auth.records.user(name), undefined);
  }
  for (const add of [addUser, addRole]) assert.equal(auth.change(add("x".repeat(70_000))), "nameTooLong");
});
