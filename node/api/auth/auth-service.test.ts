import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { anonymous } from "../../core/auth/requester.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { SimpleTokenProvider } from "../../member/auth/simple-token-provider.ts";
import { type OneMember, startOneMember } from "../../member/testing/one-member.ts";
import { codecs } from "../../wire/codecs.ts";
import { PermissionType } from "../../wire/rpc.ts";
import { apiError } from "../errors.ts";
import { FakeCall } from "../testing/member.ts";
import { AuthService } from "./auth-service.ts";
import type { Passwords } from "./tokens.ts";

let member: OneMember;
let service: AuthService;
/** Runs while a password is compared. */
let duringCompare = async (): Promise<void> => {};
let compared = 0;

const passwords: Passwords = {
  hash: async (password) => `hash of ${password}`,
  async matches(password, hash) {
    compared++;
    await duringCompare();
    return hash !== undefined && textOf(hash) === `hash of ${password}`;
  },
};

const call = new FakeCall();
const userAdd = (fields: object) => service.userAdd(codecs.AuthUserAddRequest.create(fields), call);

before(async () => {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const tokens = new SimpleTokenProvider(simpleTokens);
  member = await startOneMember({ tokens, simpleTokens, usesCertificates: false });
  service = new AuthService(member.api, passwords);
  await userAdd({ name: "root", password: "secret" });
  await userAdd({ name: "ada", password: "first" });
  await userAdd({ name: "cn", options: { noPassword: true } });
});

after(() => member.stop());

test("Authenticate fails while authentication is disabled", async () => {
  await assert.rejects(service.authenticate({ name: "root", password: "secret" }, call), /is not enabled/);
  assert.equal(compared, 0);
});

const { READ, WRITE, READWRITE } = PermissionType;
const prefix = { key: utf8("a"), rangeEnd: utf8("b") };

const grant = (name: string, permType: number) =>
  service.roleGrantPermission({ name, perm: { permType, ...prefix } }, call);

/** Adds a role with the key a, and then with the prefix a once for each type, as entries from etcd members do. */
async function addRoleWithDuplicates(name: string, types: readonly number[]): Promise<void> {
  await service.roleAdd({ name }, call);
  const first = { permType: READ, key: prefix.key, rangeEnd: utf8("") };
  for (const perm of [first, ...types.map((permType) => ({ permType, ...prefix }))]) {
    await member.api.propose({ authRoleGrantPermission: { name, perm } }, "authChange", anonymous);
  }
}

async function typesOfPrefix(role: string): Promise<readonly number[]> {
  const { perm } = await service.roleGet({ role }, call);
  assert.equal(perm[0]?.rangeEnd.length, 0, "the permission for the key stays");
  return perm.slice(1).map(({ permType }) => permType);
}

for (const [name, held, granted, expected, entries] of [
  ["narrowing a grant to read removes write access", [READWRITE], READ, [READ], 3],
  ["narrowing a grant to write removes read access", [READWRITE], WRITE, [WRITE], 3],
  ["a change from read to write removes read access", [READ], WRITE, [WRITE], 3],
  ["a repeated grant repairs a role that has duplicates", [READWRITE, READ], READ, [READ], 3],
  ["widening takes one entry and adds a duplicate, as in etcd", [READ], READWRITE, [READ, READWRITE], 1],
  ["an unchanged grant takes one entry and adds a duplicate, as in etcd", [READ], READ, [READ, READ], 1],
] as const) {
  test(`when another permission starts at the same key, ${name}`, async () => {
    await addRoleWithDuplicates(name, held);
    const { appliedIndex } = member.api.replica;
    await grant(name, granted);
    assert.equal(member.api.replica.appliedIndex - appliedIndex, entries);
    assert.deepEqual(await typesOfPrefix(name), expected);
  });
}

test("concurrent grants that all narrow one permission to read-only succeed", async () => {
  await addRoleWithDuplicates("same", [READWRITE]);
  await Promise.all([grant("same", READ), grant("same", READ)]);
  assert.deepEqual(new Set(await typesOfPrefix("same")), new Set([READ]));
});

test("exactly one of two concurrent grants with different permission types takes effect", async () => {
  await addRoleWithDuplicates("different", [READWRITE]);
  await Promise.all([grant("different", READ), grant("different", WRITE)]);
  assert.equal(new Set(await typesOfPrefix("different")).size, 1);
});

test("stores only the hash of a password", () => {
  const { records } = member.api.replica.applier.auth;
  assert.equal(textOf(records.user("root")?.password ?? new Uint8Array()), "hash of secret");
});

test("Authenticate issues a token only for the correct password", async () => {
  await service.change({ authUserGrantRole: { user: "root", role: "root" } }, call);
  await service.change({ authEnable: {} }, call);
  const { token, header } = await service.authenticate({ name: "root", password: "secret" }, call);
  assert.match(token, /^[a-zA-Z]{16}\.\d+$/);
  assert.equal(header?.revision, 1);
  call.metadata.set("token", token);
  assert.equal((await service.status({}, call)).enabled, true);
  for (const [name, password, text] of [
    ["root", "other", /invalid user ID or password/],
    ["eve", "", /invalid user ID or password/],
    ["cn", "", /password was given for no password user/],
  ] as const) {
    await assert.rejects(service.authenticate({ name, password }, call), text);
  }
});

test("Authenticate succeeds despite one leader change, but fails if the leader keeps changing", async (t) => {
  const login = () => service.authenticate({ name: "root", password: "secret" }, call);
  const changed = () => Promise.reject(apiError("leaderChanged"));
  const { mock } = t.mock.method(member.api, "readBarrier");
  mock.mockImplementationOnce(changed);
  assert.notEqual((await login()).token, "");
  mock.mockImplementation(changed);
  await assert.rejects(login(), /leader changed/);
});

test("Authenticate rejects a password that is changed while it is being verified", async () => {
  const change = (password: string) =>
    service.userChangePassword({ name: "ada", password, hashedPassword: "" }, call);
  duringCompare = async () => {
    duringCompare = async () => {};
    await change("second");
  };
  await assert.rejects(
    service.authenticate({ name: "ada", password: "first" }, call),
    /invalid user ID or password/,
  );
  duringCompare = async () => {
    duringCompare = async () => {};
    await service.roleAdd({ name: "new" }, call);
  };
  assert.notEqual((await service.authenticate({ name: "ada", password: "second" }, call)).token, "");
});

test("checks the caller's permission before it hashes a password", async () => {
  await assert.rejects(
    service.userAdd(codecs.AuthUserAddRequest.create({ name: "eve", password: "a" }), new FakeCall()),
    /user name is empty/,
  );
  assert.equal(member.api.callers.userOf(new FakeCall()), anonymous);
});

test("a password sent for a no-password user is neither stored nor written to the Raft log", async (t) => {
  const propose = t.mock.method(member.api, "propose");
  await userAdd({ name: "both", password: "sent", hashedPassword: "!", options: { noPassword: true } });
  const { password, hashedPassword } = propose.mock.calls[0]?.arguments[0].authUserAdd ?? {};
  assert.deepEqual([password, hashedPassword], ["", ""]);
  assert.equal(member.api.replica.applier.auth.records.user("both")?.password.length, 0);
});
