// What real members write to their audit logs for etcdctl, gRPC and JSON clients, and the manual's search of those logs.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { request as httpsRequest } from "node:https";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { TestClient } from "../../conformance/client.ts";
import { Cluster } from "../../tools/cluster.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { loopback, type Member, startMember } from "../../tools/member.ts";
import { binPath, checkout, logLines } from "../support/command.ts";

/** Every value and password of these tests contains it. Its length keeps its base64 form the same at a value's start. */
const secret = "s3cr3t";
const base64 = (text: string) => Buffer.from(text).toString("base64");

type Line = Readonly<Record<string, unknown>>;

async function startAudited(t: TestContext, ...flags: readonly string[]) {
  const path = join(scratchDir(t), "audit.log");
  const member = await startMember(t, {
    kind: "etcdlike",
    flags: [`--audit-log-output=${path}`, "--bcrypt-cost=4", ...flags],
  });
  const client = new TestClient(member.endpoint);
  t.after(() => client.close());
  /** Stops the member, which writes all remaining lines. */
  const finish = async (): Promise<string> => {
    client.close();
    await member.stop();
    assert.equal(await member.exited, 0);
    return readFileSync(path, "utf8");
  };
  return { member, client, finish };
}

async function post({ clientUrl }: Member, path: string, body: object | string, headers = {}) {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const response = await fetch(`${clientUrl}/v3/${path}`, { method: "POST", body: text, headers });
  return (await response.json()) as Line;
}

/** Returns the fields that differ between requests, as one text. */
function summaryOf({
  ts,
  audit,
  member,
  remote,
  revision,
  method,
  user,
  outcome,
  keys,
  error,
  ...rest
}: Line): string {
  const operations = ((keys ?? []) as Line[]).map((operation) => Object.values(operation).join(":"));
  const others = Object.entries(rest).map(([name, value]) => `${name}=${value}`);
  return [user || "-", method, outcome, ...operations, ...others].join(" ");
}

async function enableAuth(member: Member): Promise<void> {
  await etcdctlLines(member, [
    `user add root:${secret}`,
    "user grant-role root root",
    `user add alice:${secret}`,
    "role add app",
    "role grant-permission app --prefix readwrite /app/",
    "user grant-role alice app",
    "auth enable",
  ]);
}

test("logs writes, logins, rejections and administrative requests of etcdctl, with no secret", async (t) => {
  const { member, finish } = await startAudited(t);
  await enableAuth(member);
  const as = (user: string, line: string) => etcdctl(member, `--user=${user}`, ...line.split(" "));
  await as(`alice:${secret}`, `put /app/a ${secret}`);
  await as(`alice:${secret}`, "get /app/a");
  await assert.rejects(as(`alice:${secret}`, "get /other"), /permission denied/);
  await assert.rejects(as(`mallory:${secret}`, "get /app/a"), /authentication failed/);
  await as(`alice:${secret}`, "del --prefix /app/");
  await as(`root:${secret}`, "compact 2");
  await as(`root:${secret}`, `snapshot save ${join(scratchDir(t), "snapshot")}`);
  await as(`root:${secret}`, "auth disable");
  const text = await finish();
  assert.doesNotMatch(text, new RegExp(`${secret}|${base64(secret)}|\\$2[aby]\\$`));
  const lines = logLines(text);
  const logins = lines.filter(({ audit }) => audit === "login").map(summaryOf);
  assert.deepEqual(
    [...new Set(logins)],
    [
      "alice Auth.Authenticate ok",
      "mallory Auth.Authenticate rejected code=InvalidArgument",
      "root Auth.Authenticate ok",
    ],
  );
  assert.deepEqual(lines.filter(({ audit }) => audit !== "login").map(summaryOf), [
    "- Auth.UserAdd ok targetUser=root",
    "- Auth.UserGrantRole ok targetUser=root role=root",
    "- Auth.UserAdd ok targetUser=alice",
    "- Auth.RoleAdd ok role=app",
    "- Auth.RoleGrantPermission ok role=app permission=READWRITE key=/app/ rangeEnd=/app0",
    "- Auth.UserGrantRole ok targetUser=alice role=app",
    "- Auth.AuthEnable ok",
    "alice KV.Put ok put:/app/a",
    "alice KV.Range rejected get:/other code=PermissionDenied",
    "alice KV.DeleteRange ok delete:/app/:/app0:1",
    "root KV.Compact ok compactRevision=2",
    "root Maintenance.Snapshot ok",
    "root Auth.AuthDisable ok",
  ]);
  assert.deepEqual(
    lines.filter(({ audit }) => audit === "write").map(({ revision }) => revision),
    [2, 3],
  );
  for (const { remote } of lines) assert.match(String(remote), /^127\.0\.0\.1:\d+$/);
});

test("logs requests through the JSON gateway and WebSockets, and quotes neither a body nor a token", async (t) => {
  const { member, finish } = await startAudited(t, "--audit-log-reads");
  await enableAuth(member);
  const token = String(
    (await post(member, "auth/authenticate", { name: "alice", password: secret }))["token"],
  );
  const headers = { authorization: token, "x-forwarded-for": "192.0.2.1" };
  const [key, value] = [base64("/app/a"), base64(secret)];
  await post(member, "kv/put", { key, value }, headers);
  await post(member, "kv/put", { key, value }, { authorization: `${secret}.1` });
  const malformed = await post(member, "kv/put", `{"key":"${key}","value":"${secret}!"}`, headers);
  assert.match(String(malformed["message"]), new RegExp(secret));
  const nested = { success: [{ request_delete_range: { key } }] };
  const txn = {
    compare: [{ key, target: "VALUE", value }],
    success: [{ request_txn: nested }],
    failure: [{ request_put: { key, value } }],
  };
  await post(member, "kv/txn", txn, headers);
  await post(member, "lease/grant", { ID: 255, TTL: 600 }, headers);
  const { leader } = await post(
    member,
    "election/campaign",
    { name: base64("/app/e"), lease: 255, value },
    headers,
  );
  await post(member, "election/proclaim", { leader, value }, headers);
  await post(member, "election/resign", { leader }, headers);
  const lock = await post(member, "lock/lock", { name: base64("/app/l"), lease: 255 }, headers);
  await post(member, "lock/unlock", { key: lock["key"] }, headers);
  await post(member, "etcdlike/usage/search", { prefix: base64("/app/") }, headers);
  const socket = new WebSocket(`${member.clientUrl.replace("http", "ws")}/v3/watch`, ["Bearer", token]);
  await once(socket, "open");
  for (const watched of ["/app/a", "/other"]) {
    socket.send(JSON.stringify({ create_request: { key: base64(watched) } }));
    await once(socket, "message");
  }
  socket.terminate();
  const text = await finish();
  for (const hidden of [secret, value, token, "192.0.2.1"]) assert.ok(!text.includes(hidden), hidden);
  const lines = logLines(text);
  assert.deepEqual(lines.slice(lines.findIndex(({ audit }) => audit === "login")).map(summaryOf), [
    "alice Auth.Authenticate ok",
    "alice KV.Put ok put:/app/a",
    "- KV.Put rejected put:/app/a code=Unauthenticated",
    "alice KV.Put rejected code=InvalidArgument",
    "alice KV.Txn ok delete:/app/a:1 succeeded=true",
    "alice Lease.LeaseGrant ok lease=00000000000000ff ttl=600",
    "alice Election.Campaign ok put:/app/e/ff:00000000000000ff",
    "alice Election.Proclaim ok put:/app/e/ff:00000000000000ff",
    "alice Election.Resign ok delete:/app/e/ff:1",
    "alice Lock.Lock ok put:/app/l/ff:00000000000000ff",
    "alice Lock.Unlock ok delete:/app/l/ff:1",
    "alice Usage.Search ok list:/app/:/app0",
    "alice Watch.Watch ok watch:/app/a",
    "alice Watch.Watch rejected watch:/other code=PermissionDenied",
  ]);
  for (const { remote } of lines) assert.match(String(remote), /^127\.0\.0\.1:\d+$/);
});

test("logs rejections by the transport, and inside streams", async (t) => {
  const { member, client, finish } = await startAudited(t, "--max-request-bytes=1000");
  const tooLarge = { key: "/large", value: "v".repeat(600_000) };
  await client.call("Put", tooLarge);
  await client.call("Put", { key: "/large", value: "v".repeat(2000) });
  await post(member, "kv/put", { key: base64(tooLarge.key), value: base64(tooLarge.value) });
  await post(member, "kv/put", {}, { "grpc-timeout": "soon" });
  await client.call("LeaseGrant", { ID: 7, TTL: 600 });
  await client.call("Put", { key: "/leased", lease: 7 });
  await enableAuth(member);
  const watch = client.watch();
  watch.send({ create_request: { key: "/app/a" } });
  await watch.until((received) => received.length === 1, 60_000);
  watch.cancel();
  const renewals = client.keepAlive();
  renewals.send({ ID: 7 });
  await renewals.until(() => false, 60_000);
  const lines = logLines(await finish()).filter(({ outcome }) => outcome !== "ok");
  assert.deepEqual(lines.map(summaryOf), [
    "- KV.Put rejected code=ResourceExhausted",
    "- KV.Put rejected put:/large code=InvalidArgument",
    "- KV.Put rejected code=ResourceExhausted",
    "- KV.Put rejected code=InvalidArgument",
    "- Watch.Watch rejected watch:/app/a code=InvalidArgument",
    "- Lease.LeaseKeepAlive rejected code=InvalidArgument",
  ]);
});

test("names a client by its certificate, also through the JSON gateway and without authentication", async (t) => {
  const path = join(scratchDir(t), "audit.log");
  const cluster = await Cluster.start({
    kinds: ["etcdlike"],
    isSecure: true,
    flags: [`--audit-log-output=${path}`],
  });
  t.after(() => cluster.stop());
  const { clientUrl } = must(cluster.processes[0], "there is a member");
  const { caFile } = cluster.tls.files;
  const { certFile, keyFile } = await cluster.tls.ca.issue({ name: "client", commonName: "kube-apiserver" });
  await etcdctl(
    clientUrl,
    `--cacert=${caFile}`,
    `--cert=${certFile}`,
    `--key=${keyFile}`,
    "put",
    "/grpc",
    "v",
  );
  const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => readFileSync(file));
  const request = httpsRequest(`${clientUrl}/v3/kv/put`, { method: "POST", ca, cert, key, agent: false });
  (await once(request.end(JSON.stringify({ key: base64("/json") })), "response"))[0].resume();
  await cluster.end(cluster.member(0));
  assert.deepEqual(logLines(readFileSync(path, "utf8")).map(summaryOf), [
    "kube-apiserver KV.Put ok put:/grpc",
    "kube-apiserver KV.Put ok put:/json",
  ]);
});

/** Starts three members. Each writes to NAME/audit.log in `dir`, the layout that the manual suggests. */
async function startThree(t: TestContext, dir: string, ...variables: readonly string[]): Promise<Cluster> {
  const hosts = ["m0", "m1", "m2"].map((name) => ({
    address: loopback,
    prefix: ["env", `ETCD_AUDIT_LOG_OUTPUT=${join(dir, name, "audit.log")}`, ...variables],
  }));
  const cluster = await Cluster.start({ kinds: hosts.map(() => "etcdlike"), hosts });
  t.after(() => cluster.stop());
  return cluster;
}

test("a write whose client has timed out is logged with what became of it", async (t) => {
  const dir = scratchDir(t);
  const cluster = await startThree(t, dir);
  const [first, ...others] = cluster.processes as [Member, ...Member[]];
  const client = new TestClient(first.endpoint, 1000);
  t.after(() => client.close());
  await eventually("a connection", async () => (await client.call("Status", {})).ok);
  const signal = (name: NodeJS.Signals) => others.map(({ pid }) => process.kill(pid, name));
  signal("SIGSTOP");
  const lines = () => logLines(readFileSync(join(dir, cluster.member(0).name, "audit.log"), "utf8"));
  try {
    assert.equal((await client.call("Put", { key: "/late" })).ok, false);
    client.close();
    await eventually("the member to give up", () => lines().length > 0);
  } finally {
    signal("SIGCONT");
  }
  assert.match(lines().map(summaryOf).join("\n"), /^- KV.Put unknown put:\/late code=\w+$/);
  assert.match(String(lines()[0]?.["remote"]), /^127\.0\.0\.1:\d+$/);
});

test("the manual's commands find every way in which a key was changed, through any member", async (t) => {
  const dir = scratchDir(t);
  const cluster = await startThree(t, dir);
  const [a, b, c] = cluster.processes as [Member, Member, Member];
  const key = "/app/config";
  const ways = [
    () => etcdctl(a, "del", key),
    () => etcdctl(b, "del", "--prefix", "/app/"),
    () =>
      post(c, "kv/txn", {
        success: [{ request_delete_range: { key: base64("/"), range_end: base64("\0") } }],
      }),
  ];
  for (const remove of ways) {
    await etcdctl(a, "put", key, "v");
    await remove();
  }
  await post(a, "lease/grant", { ID: 0xaa, TTL: 600 });
  await etcdctlLines(a, [`put ${key} v --lease=aa`, "put /other v", "del /other"]);
  await etcdctl(b, "lease", "revoke", "aa");
  await post(c, "lease/grant", { ID: 0xbb, TTL: 3 });
  const nested = { success: [{ request_put: { key: base64(key), lease: 0xbb } }] };
  await post(c, "kv/txn", {
    success: [{ request_txn: nested }],
    failure: [{ request_put: { key: base64(key) } }],
  });
  await eventually("the lease to expire", async () => (await etcdctl(a, "get", key)) === "");
  await Promise.all(cluster.members.map((member) => cluster.end(member)));

  // The commands run in a shell, where `kubectl logs` prints the members' lines.
  const bin = join(scratchDir(t), "bin");
  mkdirSync(bin);
  writeFileSync(join(bin, "etcdlike"), `#!/bin/sh\nexec "${process.execPath}" "${binPath}" "$@"\n`, {
    mode: 0o755,
  });
  writeFileSync(join(bin, "kubectl"), `#!/bin/sh\necho '{"level":"info"}'; cat */audit.log\n`, {
    mode: 0o755,
  });
  const manual = readFileSync(join(checkout, "docs/operations/audit-log.md"), "utf8");
  const commands = manual.match(/^(kubectl .*)?etcdlike audit who-(changed|deleted) .*$/gm) ?? [];
  assert.equal(commands.length, 2);
  for (const command of commands) {
    const env = { ...process.env, PATH: `${bin}:${process.env["PATH"]}` };
    const { stdout } = await promisify(execFile)("sh", ["-c", command], { cwd: dir, env });
    const rows = stdout
      .trimEnd()
      .split("\n")
      .slice(1)
      .map((row) => row.split(/ {2,}/));
    const changes = [
      "KV.Put: put the key",
      "KV.DeleteRange: deleted the key",
      "KV.Put: put the key",
      "KV.DeleteRange: deleted 1 key in [/app/, /app0)",
      "KV.Put: put the key",
      "KV.Txn: deleted 1 key from / on",
      "KV.Put: put the key with lease 00000000000000aa",
      "Lease.LeaseRevoke: revoked lease 00000000000000aa",
      "KV.Txn: put the key with lease 00000000000000bb",
      "Lease.Expired: lease 00000000000000bb expired",
    ];
    assert.deepEqual(
      rows.map((cells) => cells.slice(5).join(": ")),
      changes.filter((change) => command.includes("who-changed") || !change.includes("put the key")),
    );
    assert.equal(new Set(rows.map((cells) => cells[4])).size, 3);
  }
});

test("who-changed does not rule out a write that the member's prefixes have kept out of the log", async (t) => {
  const dir = scratchDir(t);
  const cluster = await startThree(t, dir, "ETCD_AUDIT_LOG_PREFIXES=/app/");
  await etcdctlLines(cluster.processes[0] as Member, ["put /app/a v", "put /other v"]);
  await Promise.all(cluster.members.map((member) => cluster.end(member)));
  const paths = cluster.members.map(({ name }) => join(dir, name, "audit.log"));
  const exitCodeOf = async (key: string) =>
    (await runInProcess(["audit", "who-changed", key, ...paths])).exitCode;
  assert.deepEqual(await Promise.all(["/app/a", "/app/b", "/other"].map(exitCodeOf)), [0, 3, 4]);
});
