// The requests that make etcd log each of its messages about authentication.

import assert from "node:assert/strict";
import type { TestClient } from "../../conformance/client.ts";
import type { InputMessage } from "../../conformance/messages.ts";

type Headers = Readonly<Record<string, string>>;

/** Every password, value and made-up token of the workload starts with this text. */
export const secret = "s3cret";

/** Leaves authentication disabled. Returns the tokens that the member issued. */
export async function runAuthWorkload(client: TestClient): Promise<readonly string[]> {
  const tokens: string[] = [];
  const succeeds = async (method: string, request: InputMessage, headers: Headers = {}) => {
    const outcome = await client.call(method, request, headers);
    assert.ok(outcome.ok, `${method} succeeds: ${outcome.ok || outcome.text}`);
    return outcome.response;
  };
  const fails = async (method: string, request: InputMessage, headers: Headers = {}) =>
    assert.equal((await client.call(method, request, headers)).ok, false, `${method} fails`);
  const login = async (name: string): Promise<Headers> => {
    const { token } = await succeeds("Authenticate", { name, password: `${secret}-${name}` });
    tokens.push(token as string);
    return { token: token as string };
  };

  await fails("Authenticate", { name: "root", password: secret });
  await fails("AuthEnable", {});
  for (const name of ["root", "alice"]) await succeeds("UserAdd", { name, password: `${secret}-${name}` });
  await succeeds("UserAdd", { name: "robot", options: { no_password: true } });
  await fails("UserAdd", { name: "alice", password: secret });
  for (const name of ["root", "reader", "writer"]) await succeeds("RoleAdd", { name });
  await succeeds("UserGrantRole", { user: "root", role: "root" });
  for (const role of ["writer", "reader", "reader"]) await succeeds("UserGrantRole", { user: "alice", role });
  const range = { key: "app/", range_end: "app0" };
  await succeeds("RoleGrantPermission", { name: "writer", perm: { permType: "READWRITE", ...range } });
  await succeeds("AuthEnable", {});

  await fails("Authenticate", { name: "alice", password: `${secret}-wrong` });
  await fails("Authenticate", { name: "stranger", password: secret });
  await fails("Authenticate", { name: "robot", password: secret });
  await fails("Range", { key: "app/a" }, { token: `${secret}.1` });
  const alice = await login("alice");
  await succeeds("Put", { key: "app/a", value: secret }, alice);
  await fails("Put", { key: "other", value: secret }, alice);
  await fails("Put", { key: "other", value: secret });
  await fails("DeleteRange", { key: "other" }, alice);
  await fails("Txn", { success: [{ request_put: { key: "other", value: secret } }] }, alice);
  await succeeds("UserGet", { name: "alice" }, alice);
  await fails("UserGet", { name: "root" }, alice);
  await fails("UserGet", { name: "root" });
  await fails("RoleGet", { role: "root" }, alice);
  for (const method of ["UserList", "RoleList", "AuthStatus"]) await fails(method, {}, alice);

  // A JWT is only valid until the next change, so each change has its own login.
  const asRoot = (check: typeof succeeds | typeof fails) => async (method: string, request: InputMessage) =>
    check(method, request, await login("root"));
  await asRoot(succeeds)("AuthEnable", {});
  await asRoot(fails)("UserGet", { name: "stranger" });
  await asRoot(fails)("RoleGet", { role: "missing" });
  await asRoot(fails)("UserDelete", { name: "root" });
  await asRoot(fails)("RoleDelete", { role: "root" });
  await asRoot(fails)("UserRevokeRole", { name: "root", role: "root" });
  await asRoot(succeeds)("RoleRevokePermission", { role: "writer", ...range });
  await fails("Put", { key: "app/a", value: secret }, alice);
  await asRoot(succeeds)("UserChangePassword", { name: "alice", password: `${secret}-new` });
  await asRoot(succeeds)("UserRevokeRole", { name: "alice", role: "reader" });
  await asRoot(succeeds)("RoleDelete", { role: "reader" });
  await asRoot(succeeds)("UserDelete", { name: "alice" });
  await fails("Put", { key: "app/a", value: secret }, alice);
  await asRoot(succeeds)("AuthDisable", {});
  await succeeds("AuthDisable", {});
  return tokens;
}
