import assert from "node:assert/strict";
import { test } from "node:test";
import type { AuthChange, AuthState, PasswordFact } from "../../../model/accounts.ts";
import type { Role, User } from "../../../model/objects.ts";
import { decide } from "../../decide/decide.ts";
import { observationOf, type Situation } from "../../decide/testing/situation.ts";
import { permissionsOf } from "./permissions.ts";

const fact = (version: string): PasswordFact => ({ version, password: version });
const own = { "etcdlike-operator@c-operator-login": fact("o1"), "root@c-root-login": fact("r1") };
const liveOf = (more: Readonly<Record<string, readonly string[]>> = {}): AuthState => ({
  isEnabled: true,
  authenticatedAs: "etcdlike-operator",
  users: new Map(Object.entries({ root: ["root"], "etcdlike-operator": ["root"], ...more })),
  roles: new Map([["reader", []]]),
});
const recordOf = (...more: readonly { name: string; password?: string; object?: string }[]) => ({
  clusterId: "c1",
  users: [{ name: "etcdlike-operator", password: "o1" }, { name: "root", password: "r1" }, ...more],
  roles: ["reader"],
});
const settled: Situation = {
  spec: { auth: { enabled: true } },
  passwords: own,
  auth: liveOf(),
  status: { accounts: recordOf() },
  roles: [roleOf("reader")],
};

function metadataOf(name: string, uid = `uid-of-${name}`) {
  return { name, namespace: "default", uid, creationTimestamp: "2026-01-01T00:00:00Z" };
}

function roleOf(name: string): Role {
  return { metadata: metadataOf(name), spec: { clusterRef: { name: "c" }, permissions: [], adopt: false } };
}

function userOf(name: string, spec: Partial<User["spec"]> = {}, uid?: string): User {
  const defaults = { clusterRef: { name: "c" }, roles: ["reader"], authentication: "Password", adopt: false };
  return { metadata: metadataOf(name, uid), spec: { ...defaults, ...spec } as User["spec"] };
}

/** Summarizes the planned changes and the reported reasons. */
function outcomeOf(situation: Situation) {
  const { step, accounts, status } = decide(observationOf({ ...settled, ...situation }));
  const wordOf = (change: AuthChange) =>
    [change.kind, "user" in change ? change.user : "", "role" in change ? change.role : ""].join(" ").trim();
  const action = step.kind === "Act" ? step.action : undefined;
  return {
    done:
      action?.kind === "ChangeAccounts"
        ? action.changes.map(wordOf)
        : action?.kind === "MakePassword"
          ? [`make ${action.ref.secret}`]
          : [],
    reported: accounts.filter(({ kind }) => kind === "User").map(({ reason }) => reason),
    auth: status.conditions?.find(({ type }) => type === "AuthReady")?.reason,
    record: status.accounts?.users.map(({ name }) => name),
  };
}

test("does nothing when users and roles match their declarations", () => {
  const { done, auth } = outcomeOf({});
  assert.deepEqual([done, auth], [[], "Enabled"]);
});

test("AuthReady is Changing until root's new password is applied", () => {
  const passwords = { ...own, "root@c-root-login": fact("r2") };
  const { done, auth } = outcomeOf({ passwords });
  assert.deepEqual([done, auth], [["SetPassword root"], "Changing"]);
});

test("creates an etcd user only after its password Secret exists, and records the user in the status", () => {
  const shop = userOf("shop");
  assert.deepEqual(outcomeOf({ users: [shop] }).done, ["make shop-login"]);
  const { done, record } = outcomeOf({
    users: [shop],
    passwords: { ...own, "shop@shop-login": fact("s1") },
  });
  assert.deepEqual(done, ["AddUser shop", "GrantRole shop reader"]);
  assert.ok(record?.includes("shop"));
});

test("does not regenerate a deleted password Secret unless the EtcdLikeUser is recreated", () => {
  const before = { auth: liveOf({ shop: ["reader"] }) };
  const accounts = recordOf({ name: "shop", password: "s1", object: "uid-of-shop" });
  const lost = outcomeOf({ ...before, users: [userOf("shop")], status: { accounts } });
  assert.deepEqual([lost.done, lost.reported], [[], ["SecretMissing"]]);
  const anew = outcomeOf({ ...before, users: [userOf("shop", {}, "another")], status: { accounts } });
  assert.deepEqual(anew.done, ["make shop-login"]);
});

test("adopts an existing user only on request, and never one with the root role", () => {
  const passwords = { ...own, "web@web-login": fact("w1") };
  const outcome = (adopt: boolean, roles: readonly string[]) =>
    outcomeOf({ users: [userOf("web", { adopt })], passwords, auth: liveOf({ web: roles }) });
  assert.deepEqual([outcome(false, []).done, outcome(false, []).reported], [[], ["NameTaken"]]);
  assert.deepEqual(
    outcome(true, ["other"]).done,
    ["RevokeRole web other", "SetPassword web", "GrantRole web reader"],
    "nobody gets the old rights with the new password, or the new rights with the old one",
  );
  const withoutSecret = outcomeOf({
    users: [userOf("web", { adopt: true })],
    auth: liveOf({ web: ["other"] }),
  });
  assert.deepEqual(withoutSecret.done, ["make web-login"]);
  assert.deepEqual([outcome(true, ["root"]).done, outcome(true, ["root"]).reported], [[], ["NameTaken"]]);
});

test("status.accounts stays within its limit of 1,000 entries when many users are renamed", () => {
  const numbers = Array.from({ length: 600 }, (_, number) => number);
  const accounts = recordOf(...numbers.map((number) => ({ name: `old-${number}` })));
  const users = numbers.map((number) =>
    userOf(`user-${number}`, {
      name: number < 10 ? `old-${number}` : `new-${number}`,
      authentication: "Certificate",
    }),
  );
  const live = liveOf(Object.fromEntries(numbers.map((number) => [`old-${number}`, ["reader"]])));
  const { reported, record } = outcomeOf({ users, auth: live, status: { accounts } });
  assert.equal(record?.length, 1_000);
  assert.equal(reported.filter((reason) => reason === "TooMany").length, 2 + 1_190 - 1_000);
  assert.equal(reported.filter((reason) => reason === "Applied").length, 10, "those on record stay");
});

test("sets every password again after a restore, because the snapshot may contain older passwords", () => {
  const accounts = { ...recordOf(), clusterId: "c0" };
  assert.deepEqual(outcomeOf({ status: { accounts } }).done, [
    "SetPassword etcdlike-operator",
    "SetPassword root",
  ]);
});

test("an EtcdLikeUser cannot obtain root's or the operator's Secret by choosing a matching name", () => {
  // Their Secrets would have the names of root's and the operator's.
  const users = [userOf("c-root"), userOf("c-operator")];
  const { done, reported, auth } = outcomeOf({ users });
  assert.deepEqual([done, reported, auth], [[], ["SecretUnfit", "SecretUnfit"], "Enabled"]);
  const before = outcomeOf({ users, spec: {}, passwords: {}, status: { accounts: undefined } });
  assert.deepEqual([before.done, before.reported], [[], ["SecretUnfit", "SecretUnfit"]]);
});

test("converts keys, prefixes and ranges to byte ranges", () => {
  const hex = (text: string) => Buffer.from(text).toString("hex");
  const rangeOf = (keys: object) => {
    const [found] = permissionsOf([{ access: "Read", ...keys }]);
    return [found?.key, found?.rangeEnd];
  };
  assert.deepEqual(rangeOf({ key: "a" }), [hex("a"), ""]);
  assert.deepEqual(rangeOf({ prefix: "/a/" }), [hex("/a/"), hex("/a0")]);
  assert.deepEqual(rangeOf({ prefix: "" }), ["00", "00"]);
  assert.deepEqual(rangeOf({ range: { from: "a", to: "é" } }), [hex("a"), hex("é")]);
  assert.deepEqual(rangeOf({ range: { from: "b" } }), [hex("b"), "00"]);
  const both = permissionsOf([
    { access: "Read", key: "a" },
    { access: "Write", key: "a" },
  ]);
  assert.deepEqual(both, [{ access: "ReadWrite", key: hex("a"), rangeEnd: "" }]);
});
