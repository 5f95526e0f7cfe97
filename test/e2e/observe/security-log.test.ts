// Operators alert on etcd's lines about authentication. These tests compare the lines with those of a real etcd, and
// check what etcdlike adds: the client's address, the bounds on a line, and the rate limit.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { connect } from "node:http2";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { JwtProvider } from "../../../node/member/auth/jwt-provider.ts";
import { openSigning } from "../../../node/member/auth/signing.ts";
import { framed } from "../../../node/network/grpc/frames.ts";
import type { TestClient } from "../../conformance/client.ts";
import { encode, type InputMessage } from "../../conformance/messages.ts";
import { loopback, type MemberKind } from "../../tools/member.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { logLines } from "../support/command.ts";
import { succeed } from "../support/kv.ts";
import { runAuthWorkload, secret } from "./auth-work.ts";
import type { Line } from "./tour.ts";

const timeout = 300_000;
const lineTimeoutMs = 60_000;
const flags = ["--bcrypt-cost=4"];
const slowMessages = ["request stats", "apply request took too long"];
const suppressedMessage = "log lines were suppressed by the rate limit";

async function linesOf(member: TestMember, message: string): Promise<readonly Line[]> {
  return logLines(await member.log()).filter(({ msg }) => msg === message);
}

/** Waits for a line with this message and these field values. */
async function lineOf(member: TestMember, message: string, fields: Line = {}): Promise<Line> {
  const find = async () =>
    (await linesOf(member, message)).find((line) =>
      Object.entries(fields).every(([name, value]) => line[name] === value),
    );
  await eventually(`the line "${message}"`, async () => (await find()) !== undefined, lineTimeoutMs);
  return (await find()) as Line;
}

/** Enables authentication with the users root and alice. Returns the headers of a request by each. */
async function enableAuth(client: TestClient) {
  for (const name of ["root", "alice"]) await succeed(client, "UserAdd", { name, password: secret });
  await succeed(client, "UserGrantRole", { user: "root", role: "root" });
  await succeed(client, "AuthEnable", {});
  const login = async (name: string) => ({
    token: (await succeed(client, "Authenticate", { name, password: secret }))["token"] as string,
  });
  return { root: await login("root"), alice: await login("alice") };
}

/** Runs the workload, and returns what the member logged meanwhile. */
async function workloadLines(t: TestContext, kind: MemberKind, tokenFlag: string): Promise<readonly Line[]> {
  const member = (await TestCluster.start(t, { kinds: [kind], flags: [...flags, tokenFlag] })).member(0);
  const start = (await member.log()).lastIndexOf("\n");
  const tokens = await runAuthWorkload(member.client);
  await lineOf(member, "disabled authentication");
  const log = (await member.log()).slice(start);
  for (const text of [secret, "$2a$", "$2b$", ...tokens])
    assert.ok(!log.includes(text), `${kind} logs ${text}`);
  return logLines(log);
}

/** Removes the values that vary between runs, and the fields that only one of the programs has. */
function comparable(line: Line): Line {
  const ignored = ["ts", "caller", "took", "token-fingerprint", "stacktrace", "remote", "requested-by"];
  return Object.fromEntries(
    Object.entries(line)
      .filter(([name]) => !ignored.includes(name))
      .map(([name, value]) => [name, name === "request" ? comparableRequest(String(value)) : value]),
  );
}

/** etcdlike does not propose UserGet and RoleGet, so they have no request ID. */
function comparableRequest(text: string): string {
  return text.replace(/ID:\d+ /, / auth_(user|role)_get:/.test(text) ? "" : "ID:* ");
}

test("logs the same lines about authentication as etcd, with simple tokens and with JWTs", {
  timeout,
}, async (t) => {
  const key = join(scratchDir(t), "key");
  await writeFile(key, "key of the test");
  const others = ["failed to apply request", "invalid authentication was requested"];
  for (const flag of ["--auth-token=simple", `--auth-token=jwt,sign-method=HS256,priv-key=${key}`]) {
    const expected = (await workloadLines(t, "etcd", flag)).filter(
      ({ caller, msg }) => String(caller).startsWith("auth/") || others.includes(String(msg)),
    );
    const messages = new Set(expected.map(({ msg }) => msg));
    assert.ok(messages.size >= 20, `etcd logs ${messages.size} messages`);
    const actual = (await workloadLines(t, "etcdlike", flag)).filter(({ msg }) => messages.has(msg));
    assert.deepEqual(actual.map(comparable), expected.map(comparable));
  }
});

test("logs a read by an unknown user or with an outdated JWT as etcd does", { timeout }, async (t) => {
  const key = join(scratchDir(t), "key");
  await writeFile(key, secret);
  const signing = openSigning("HS256", { publicKey: Buffer.alloc(0), privateKey: Buffer.from(secret) });
  const tokens = new JwtProvider({ signing, ttlMs: timeout, nowMs: Date.now });
  const linesBy = async (kind: MemberKind) => {
    const jwtFlags = [...flags, `--auth-token=jwt,sign-method=HS256,priv-key=${key}`];
    const member = (await TestCluster.start(t, { kinds: [kind], flags: jwtFlags })).member(0);
    await enableAuth(member.client);
    for (const [username, authRevision] of [
      ["ghost", 4],
      ["alice", 1],
    ] as const) {
      await member.client.call(
        "Range",
        { key: "a" },
        { token: tokens.issue({ username, authRevision, token: "" }) },
      );
    }
    return [
      await lineOf(member, "cannot find a user for permission check"),
      await lineOf(member, "request auth revision is less than current node auth revision"),
    ].map(comparable);
  };
  assert.deepEqual(await linesBy("etcdlike"), await linesBy("etcd"));
});

test("logs a JWT that lacks a claim as etcd does", { timeout }, async (t) => {
  const key = join(scratchDir(t), "key");
  await writeFile(key, secret);
  const signing = openSigning("HS256", { publicKey: Buffer.alloc(0), privateKey: Buffer.from(secret) });
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const linesBy = async (kind: MemberKind) => {
    const jwtFlags = [...flags, `--auth-token=jwt,sign-method=HS256,priv-key=${key}`];
    const member = (await TestCluster.start(t, { kinds: [kind], flags: jwtFlags })).member(0);
    await enableAuth(member.client);
    for (const claims of [{}, { username: "alice" }, { username: "alice", revision: "4" }, { exp: 1 }]) {
      const text = `${part({ alg: "HS256" })}.${part(claims)}`;
      const token = `${text}.${signing.sign(text).toString("base64url")}`;
      await member.client.call("Range", { key: "a" }, { token });
    }
    await lineOf(member, "failed to parse a JWT token");
    const lines = logLines(await member.log());
    return lines.filter(({ msg }) => /jwt token/i.test(String(msg))).map(comparable);
  };
  assert.deepEqual(await linesBy("etcdlike"), await linesBy("etcd"));
});

test("every member logs a change with its user, and the member that got the request adds the address", {
  timeout,
}, async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"], flags });
  const [member] = (await cluster.followers()) as readonly [TestMember];
  const { root, alice } = await enableAuth(member.client);
  const overJson = (path: string, body: object, token?: string) =>
    fetch(`http://${member.endpoint}/v3/${path}`, {
      method: "POST",
      headers: token === undefined ? {} : { authorization: token },
      body: JSON.stringify(body),
    });
  await member.client.call("RoleAdd", { name: "grpc" }, root);
  await overJson("auth/role/add", { name: "json" }, root.token);
  await member.client.call("UserGrantRole", { user: "alice", role: "root" }, alice);
  await overJson("kv/put", { key: btoa("json") }, alice.token);
  for (const other of cluster.members) {
    const remote = other === member ? loopback : undefined;
    for (const name of ["grpc", "json"]) {
      await lineOf(other, "created a role", { "role-name": name, "requested-by": "root", remote });
    }
    const denied = async () => await linesOf(other, "failed to apply request");
    await eventually("both writes are logged", async () => (await denied()).length === 2, lineTimeoutMs);
    for (const line of await denied())
      assert.deepEqual([line["requested-by"], line["remote"]], ["alice", remote]);
  }

  await member.client.call("Authenticate", { name: "grpc", password: secret });
  await overJson("auth/authenticate", { name: "json", password: secret });
  for (const user of ["grpc", "json"]) {
    await lineOf(member, "invalid authentication was requested", { user, remote: loopback });
  }
  await overJson("kv/range", { key: btoa("a") }, "abc");
  await lineOf(member, "invalid auth token", { "token-fingerprint": "ba7816bf8f01", remote: loopback });
});

test("logs writes that are denied before they are proposed, and bounds and escapes what clients send", {
  timeout,
}, async (t) => {
  const member = (await TestCluster.start(t, { kinds: ["etcdlike"], flags })).member(0);
  const { root, alice } = await enableAuth(member.client);
  const name = `a\n{"msg":"forged"}\u001b[2J${"n".repeat(30_000)}`;
  const key = new Uint8Array(400_000).fill(0xff);
  const denied: readonly (readonly [string, InputMessage])[] = [
    ["UserAdd", { name, password: secret }],
    ["UserChangePassword", { name: "root", password: secret }],
    ["Txn", { success: [{ request_put: { key: "a", value: secret, prev_kv: true } }] }],
    ["Txn", { success: [{ request_put: { key, value: secret } }] }],
    ["Put", { key, value: secret }],
  ];
  for (const [method, request] of denied) await member.client.call(method, request, alice);
  await member.client.call("Authenticate", { name, password: secret });
  await member.client.call("RoleAdd", { name }, root);
  await member.client.call("RoleGrantPermission", { name, perm: { key } }, root);
  await lineOf(member, "granted/updated a permission to a user");

  const failures = await linesOf(member, "failed to apply request");
  assert.deepEqual(
    failures.map((line) => [line["error"], line["requested-by"], line["remote"]]),
    denied.map(() => ["auth: permission denied", "alice", loopback]),
  );
  const { user } = await lineOf(member, "invalid authentication was requested");
  assert.equal(user, `${name.slice(0, 256)}... (truncated)`);
  const log = await member.log();
  assert.ok(!log.includes(secret) && !log.includes("\u001b"));
  for (const text of log.trimEnd().split("\n")) {
    const { msg } = JSON.parse(text);
    assert.notEqual(msg, "forged");
    if (!slowMessages.includes(msg)) assert.ok(text.length < 4096, msg);
  }
});

test("logs the address of a client that disconnects before its request is rejected", {
  timeout,
}, async (t) => {
  // At this cost, the client is gone long before its password is compared.
  const member = (await TestCluster.start(t, { kinds: ["etcdlike"], flags: ["--bcrypt-cost=12"] })).member(0);
  await enableAuth(member.client);
  const session = connect(`http://${member.endpoint}`);
  await once(session, "connect");
  const request = framed(encode("AuthenticateRequest", { name: "alice", password: "wrong" }));
  const headers = {
    ":method": "POST",
    ":path": "/etcdserverpb.Auth/Authenticate",
    "content-type": "application/grpc",
  };
  await new Promise<void>((resolve) => session.request(headers).end(request, resolve));
  await new Promise((resolve) => session.ping(resolve));
  // This read returns after the login's own read barrier, so the comparison has started.
  await member.client.call("Range", { key: "a" });
  session.destroy();
  assert.equal((await lineOf(member, "invalid password"))["remote"], loopback);
});

test("a flood of rejections hides no grant of root, and the log and a metric count its suppressed lines", {
  timeout,
}, async (t) => {
  const logFile = join(scratchDir(t), "log");
  const options = { kinds: ["etcdlike"], flags: [...flags, `--log-outputs=stderr,${logFile}`] } as const;
  const member = (await TestCluster.start(t, options)).member(0);
  const { root } = await enableAuth(member.client);
  const message = "invalid auth token";
  const count = 2000;
  const flood = async () => {
    for (let sent = 0; sent < count; sent += 100) {
      await Promise.all(
        Array.from({ length: 100 }, () => member.client.call("Put", { key: "a" }, { token: "x" })),
      );
    }
  };
  const counts = async () => {
    const lines = logLines(await readFile(logFile, "utf8"));
    const reports = lines.filter(
      (line) => line["msg"] === suppressedMessage && line["suppressed-msg"] === message,
    );
    const suppressed = reports.reduce((sum, { lines }) => sum + Number(lines), 0);
    return { suppressed, total: suppressed + lines.filter(({ msg }) => msg === message).length };
  };

  await flood();
  await member.client.call("UserGrantRole", { user: "alice", role: "root" }, root);
  await lineOf(member, "granted a role to a user", { "user-name": "alice", "added-role-name": "root" });
  await eventually("every line is counted", async () => (await counts()).total === count, lineTimeoutMs);
  const { suppressed } = await counts();
  assert.ok(suppressed > 0);
  const metrics = await (await fetch(`http://${member.endpoint}/metrics`)).text();
  assert.ok(metrics.includes(`etcdlike_log_lines_suppressed_total{msg="${message}"} ${suppressed}\n`));

  await flood();
  await member.stop();
  assert.equal((await counts()).total, 2 * count);
});

test("a restart logs no change again, except as replayed if the store did not have it yet", {
  timeout,
}, async (t) => {
  const options = { kinds: ["etcdlike"], flags: [...flags, "--backend-batch-interval=1h"] } as const;
  const member = (await TestCluster.start(t, options)).member(0);
  await succeed(member.client, "RoleAdd", { name: "stored" });
  await member.stop();
  await member.start();
  await succeed(member.client, "RoleAdd", { name: "in the WAL" });
  await member.kill();
  await member.start();
  await succeed(member.client, "RoleAdd", { name: "new" });
  await lineOf(member, "created a role", { "role-name": "new" });
  assert.deepEqual(
    (await linesOf(member, "created a role")).map((line) => [line["role-name"], line["replayed"]]),
    [
      ["in the WAL", true],
      ["new", undefined],
    ],
  );
});
