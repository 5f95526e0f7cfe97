// Calls every RPC method as every kind of client, over gRPC and the JSON gateway. The methods come from the .proto
// files, so a method without a table row, or without a permission check, fails here.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { AuthService } from "../api/auth/auth-service.ts";
import type { Call } from "../api/call.ts";
import { ElectionService } from "../api/concurrency/election-service.ts";
import { LockService } from "../api/concurrency/lock-service.ts";
import { ApiError } from "../api/errors.ts";
import { clientMemoryOf } from "../api/testing/admission.ts";
import { FakeCall, responseOf } from "../api/testing/member.ts";
import { TrafficMeter } from "../api/usage/traffic-meter.ts";
import { WatchService } from "../api/watch-service.ts";
import { root } from "../core/auth/requester.ts";
import { SimpleTokens } from "../core/auth/simple-tokens.ts";
import { utf8 } from "../lib/bytes.ts";
import { leaseId } from "../lib/ids.ts";
import { silentLogger } from "../lib/log.ts";
import { withAccessChecks } from "../network/grpc/access-gate.ts";
import { HealthService } from "../network/grpc/health.ts";
import { type MemberServices, memberRoutes } from "../network/grpc/member-routes.ts";
import type { Route } from "../network/grpc/routes.ts";
import { codecs } from "../wire/codecs.ts";
import { AlarmAction, type InternalRaftRequest, PermissionType, type RequestOp } from "../wire/rpc.ts";
import { type Method, services } from "../wire/services.ts";
import { SimpleTokenProvider } from "./auth/simple-token-provider.ts";
import { callerParts } from "./testing/caller-parts.ts";
import { type OneMember, startOneMember } from "./testing/one-member.ts";
import { type ServedRoutes, serveRoutes } from "./testing/served-routes.ts";

/** The result of the access check. "silence" is a stream that closes without a response or an error. */
type Verdict = "served" | "no user" | "bad token" | "denied" | "silence";

const verdicts: ReadonlyMap<string, Verdict> = new Map([
  ["etcdserver: user name is empty", "no user"],
  ["etcdserver: invalid auth token", "bad token"],
  ["etcdserver: permission denied", "denied"],
]);

const ttlMs = 60_000;
let nowMs = 0;
const simpleTokens = new SimpleTokens({ ttlMs, nowMs: () => nowMs });
let server: ServedRoutes;
let member: OneMember;
let routes: ReadonlyMap<string, Route>;

/** A stub for the services that check no permissions themselves. A request that gets here has passed the access check. */
const stubService = new Proxy(
  {},
  {
    get: () => () => {
      throw new ApiError("Aborted", "let through");
    },
  },
);

before(async () => {
  const tokens = new SimpleTokenProvider(simpleTokens);
  member = await startOneMember({ tokens, simpleTokens, usesCertificates: true });
  const { api } = member;
  const parts = callerParts(api);
  const passwords = { hash: async () => "hash", matches: async () => true };
  const all = {
    kv: parts.kv,
    watch: new WatchService(api, new TrafficMeter(api.replica.usage, api.callers), clientMemoryOf()),
    lease: parts.lease,
    lock: new LockService(parts),
    election: new ElectionService(parts),
    auth: new AuthService(api, passwords),
    maintenance: stubService,
    downgrade: stubService,
    cluster: stubService,
    snapshot: stubService,
    archive: stubService,
    usage: stubService,
  } as unknown as MemberServices;
  const served = [...memberRoutes(all), ...new HealthService(silentLogger).routes()];
  routes = new Map(withAccessChecks(served, api).map((route) => [route.path, route]));
  server = await serveRoutes([...routes.values()]);
  await change(
    ...[
      ...["root", "reader", "writer"].map((name) => ({
        authUserAdd: codecs.AuthUserAddRequest.create({ name }),
      })),
    ],
    { authUserGrantRole: { user: root, role: root } },
    ...[
      ["reader", PermissionType.READ],
      ["writer", PermissionType.WRITE],
    ].flatMap(([role, permType]): Partial<InternalRaftRequest>[] => [
      { authRoleAdd: { name: role as string } },
      { authUserGrantRole: { user: role as string, role: role as string } },
      grantOf(role as string, permType as number),
    ]),
    ...Object.entries(leases).flatMap(([name, id]) => leasedKey(name, id)),
    { authEnable: {} },
  );
});

after(async () => {
  await server.close();
  await member.stop();
});

function leasedKey(name: string, id: bigint): Partial<InternalRaftRequest>[] {
  return [
    { leaseGrant: { ID: leaseId(id), TTL: 600 } },
    { put: codecs.PutRequest.create({ key: utf8(name), lease: leaseId(id) }) },
  ];
}

/** Grants the role a permission for the key range [a, c). */
function grantOf(name: string, permType: number): Partial<InternalRaftRequest> {
  return { authRoleGrantPermission: { name, perm: { permType, key: utf8("a"), rangeEnd: utf8("c") } } };
}

async function change(...requests: readonly Partial<InternalRaftRequest>[]): Promise<void> {
  const { replica } = member.api;
  const { auth } = replica.applier;
  for (const request of requests) {
    const who = { username: root, authRevision: auth.revision };
    const outcome = await new Promise((resolve) => replica.writes.propose(request, resolve, who));
    assert.ok((outcome as { readonly ok: boolean }).ok, show(request));
  }
}

/** Calls a handler directly, and returns its first response. */
async function callHandler(path: string, request: object, call: Call): Promise<unknown> {
  const route = routes.get(path);
  assert.ok(route !== undefined, `${path} is served`);
  switch (route.kind) {
    case "unary":
      return route.handler(request, call);
    case "direct":
      return responseOf((reply) => route.handler(request, call, reply));
    case "serverStream":
      return firstOf(route.handler(request, call));
    case "bidi": {
      const requests = (async function* () {
        yield request;
      })();
      return firstOf(route.handler(requests, call));
    }
  }
}

async function firstOf(responses: AsyncIterable<unknown>): Promise<unknown> {
  for await (const reply of responses) return reply;
  return undefined;
}

/** Like `Send`, for a client whose certificate has this common name. The TLS tests cover how the name is extracted. */
async function callWithCertificate(path: string, request: object, name: string): Promise<string> {
  try {
    const reply = await callHandler(path, request, certified(name));
    return reply === undefined ? "" : show(reply as object);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.message;
  }
}

function verdictOf(reply: string): Verdict {
  if (reply === "") return "silence";
  return [...verdicts].find(([text]) => reply.includes(text))?.[1] ?? "served";
}

function certified(commonName: string): Call {
  return Object.assign(new FakeCall(), { commonName });
}

let logins = 0;
/** Lease IDs, by the key attached to each lease. No other row uses these keys. */
const leases = { b: 5n, x: 6n, y: 7n } as const;
function tokenFor(name: string): string {
  const token = `${name}${++logins}.1`;
  simpleTokens.assign(token, name);
  return token;
}

function expired(token: string): string {
  nowMs += ttlMs + 1;
  return token;
}

interface Row {
  readonly request: object;
  /** The expected verdicts for authenticated users who may only read, or only write, the range [a, c). */
  readonly reader: Verdict;
  readonly writer: Verdict;
  /** The expected verdict for an unauthenticated client. The default is "no user". */
  readonly anonymous?: Verdict;
  /** True if a rejected client sees the stream close without an error. */
  readonly isSilent?: boolean;
}

const key = utf8("a");
const rangeEnd = utf8("c");
const put = (fields: object = {}): object => codecs.PutRequest.create({ key, ...fields });
const range = (fields: object = {}): object => codecs.RangeRequest.create({ key, rangeEnd, ...fields });
const deletion = (fields: object = {}): object =>
  codecs.DeleteRangeRequest.create({ key, rangeEnd: utf8("b"), ...fields });
const user = (request: object = {}): readonly Row[] => [{ request, reader: "served", writer: "served" }];
const rootOnly = (request: object = {}): readonly Row[] => [{ request, reader: "denied", writer: "denied" }];
const everybody = (request: object = {}): readonly Row[] => [
  { request, reader: "served", writer: "served", anonymous: "served" },
];
const reading = (request: object): Row => ({ request, reader: "served", writer: "denied" });
const writing = (request: object): Row => ({ request, reader: "denied", writer: "served" });
const neither = (request: object): Row => ({ request, reader: "denied", writer: "denied" });

const putRows = [
  writing(put()),
  neither(put({ prevKv: true })),
  neither(put({ key: utf8("z") })),
  neither(put({ lease: leases.x })),
];
const rangeRows = [
  reading(range()),
  reading(range({ serializable: true })),
  neither(range({ rangeEnd: utf8("c\0") })),
  neither(range({ rangeEnd: Uint8Array.of(0) })),
  neither(range({ key: utf8("z"), rangeEnd: utf8("") })),
];
const deleteRows = [
  writing(deletion()),
  neither(deletion({ prevKv: true })),
  neither(deletion({ key: utf8("bz"), rangeEnd: utf8("d") })),
];

/** Wraps each single-operation row in a transaction, in both branches and at every nesting depth. */
function txnRows(): readonly Row[] {
  const ops = [
    ...putRows.map((row) => ({ row, case: "requestPut" })),
    ...rangeRows.map((row) => ({ row, case: "requestRange" })),
    ...deleteRows.map((row) => ({ row, case: "requestDeleteRange" })),
  ];
  const compare = (fields: object) => codecs.TxnRequest.create({ compare: [codecs.Compare.create(fields)] });
  const rows: Row[] = [reading(compare({ key })), neither(compare({ key, rangeEnd: utf8("d") }))];
  for (const { row, ...op } of ops) {
    for (const branch of ["success", "failure"] as const) {
      let request = codecs.TxnRequest.create({
        [branch]: [{ request: { case: op.case, value: row.request } } as RequestOp],
      });
      for (let depth = 0; depth < 8; depth++) {
        rows.push({ ...row, request });
        request = codecs.TxnRequest.create({
          [branch]: [{ request: { case: "requestTxn", value: request } }],
        });
      }
    }
  }
  return rows;
}

const { kv, watch, lease, cluster, maintenance, auth, lock, election, health, archive, usage } = services;

const created = (fields: object): object => ({
  requestUnion: { case: "createRequest", value: codecs.WatchCreateRequest.create(fields) },
});

/** A leader key. Proclaim and Resign compare it before writing, so they also need read permission. */
const candidate = { name: key, key: utf8("a/5"), rev: 1, lease: leases.b };

const table: ReadonlyMap<string, readonly Row[]> = new Map<string, readonly Row[]>([
  [kv.range.path, rangeRows],
  [kv.rangeStream.path, rangeRows],
  [kv.put.path, putRows],
  [kv.deleteRange.path, deleteRows],
  [kv.txn.path, txnRows()],
  [kv.compact.path, rootOnly({ revision: 1, physical: false })],
  [
    watch.watch.path,
    [
      reading(created({ key, rangeEnd })),
      reading(created({ key })),
      neither(created({ key, rangeEnd: Uint8Array.of(0) })),
      neither(created({ key, rangeEnd: utf8("d") })),
      neither(created({})),
    ],
  ],
  [lease.leaseGrant.path, user({ ID: 0n, TTL: 600 })],
  [lease.leaseRevoke.path, [neither({ ID: leases.y })]],
  [lease.leaseKeepAlive.path, [writing({ ID: leases.b }), neither({ ID: leases.x })]],
  [
    lease.leaseTimeToLive.path,
    [
      reading({ ID: leases.b, keys: true }),
      neither({ ID: leases.x, keys: true }),
      ...user({ ID: leases.x, keys: false }),
    ],
  ],
  [lease.leaseLeases.path, rootOnly()],
  [cluster.memberList.path, user()],
  ...["memberAdd", "memberRemove", "memberUpdate", "memberPromote"].map((name): [string, readonly Row[]] => [
    cluster[name as "memberAdd"].path,
    rootOnly(),
  ]),
  [maintenance.status.path, user()],
  [
    maintenance.alarm.path,
    [
      ...user({ action: AlarmAction.GET }),
      ...rootOnly({ action: AlarmAction.DEACTIVATE }),
      ...rootOnly({ action: 9 }),
    ],
  ],
  ...["hash", "hashKV", "snapshot", "defragment", "moveLeader", "downgrade"].map(
    (name): [string, readonly Row[]] => [maintenance[name as "hash"].path, rootOnly()],
  ),
  [auth.authenticate.path, everybody({ name: "reader", password: "" })],
  [archive.entries.path, rootOnly()],
  [archive.base.path, rootOnly()],
  [archive.fence.path, rootOnly()],
  [archive.revisionAt.path, user()],
  ...Object.values(usage).map(({ path }): [string, readonly Row[]] => [path, user()]),
  [auth.authEnable.path, rootOnly()],
  [auth.authStatus.path, rootOnly()],
  [auth.userGet.path, [reading({ name: "reader" }), writing({ name: "writer" }), neither({ name: "root" })]],
  [auth.roleGet.path, [reading({ role: "reader" }), writing({ role: "writer" }), neither({ role: "root" })]],
  [auth.userList.path, rootOnly()],
  [auth.roleList.path, rootOnly()],
  [auth.userAdd.path, rootOnly(codecs.AuthUserAddRequest.create({ name: "root" }))],
  [auth.userDelete.path, rootOnly({ name: "eve" })],
  [auth.userChangePassword.path, rootOnly(codecs.AuthUserChangePasswordRequest.create({ name: "eve" }))],
  [auth.userGrantRole.path, rootOnly({ user: "eve", role: "reader" })],
  [auth.userRevokeRole.path, rootOnly({ name: "eve", role: "reader" })],
  [auth.roleAdd.path, rootOnly({ name: "reader" })],
  [auth.roleDelete.path, rootOnly({ role: "eve" })],
  [auth.roleGrantPermission.path, rootOnly({ name: "eve", perm: undefined })],
  [auth.roleRevokePermission.path, rootOnly({ role: "eve", key, rangeEnd })],
  [lock.lock.path, [neither({ name: key, lease: leases.b }), neither({ name: utf8("aa"), lease: 0n })]],
  [lock.unlock.path, [writing({ key }), neither({ key: utf8("z") })]],
  [election.campaign.path, [neither({ name: utf8("b"), lease: leases.b, value: key })]],
  [election.proclaim.path, [neither({ leader: candidate, value: key })]],
  [election.leader.path, [reading({ name: utf8("b") }), neither({ name: utf8("z") })]],
  [election.observe.path, [{ ...reading({ name: utf8("b") }), isSilent: true }]],
  [election.resign.path, [neither({ leader: candidate })]],
  ...Object.values(health).map(({ path }): [string, readonly Row[]] => [path, everybody({ service: "" })]),
  [auth.authDisable.path, rootOnly()],
]);

const methods = Object.values(services).flatMap((service): Method[] => Object.values(service));

test("every method of the .proto files is served and has a row in the permission table", () => {
  const paths = methods.map(({ path }) => path).sort();
  assert.deepEqual([...routes.keys()].sort(), paths);
  assert.deepEqual([...table.keys()].sort(), paths);
});

test("every gRPC method accepts exactly the clients that have permission to call it [long]", async (t) => {
  let callCount = 0;
  for (const method of methods) {
    const { path } = method;
    for (const { request, reader, writer, anonymous = "no user", isSilent } of table.get(path) ?? []) {
      const check = async (who: string, verdict: Verdict, reply: Promise<string>) => {
        const expected = isSilent === true && verdict !== "served" ? "silence" : verdict;
        assert.equal(verdictOf(await reply), expected, `${path} by ${who}: ${show(request)}`);
        callCount++;
        if (verdict === "served") await undo(method);
      };
      const invalid = anonymous === "served" ? "served" : "bad token";
      const users = Object.entries({ reader, writer, root: "served" } as const);
      for (const [way, send] of server.sendersFor(method)) {
        await check(`no token at ${way}`, anonymous, send(request, undefined));
        await check(`an unknown token at ${way}`, invalid, send(request, "a.1"));
        await check(`a future token at ${way}`, invalid, send(request, "a.99999999"));
        await check(`an expired token at ${way}`, invalid, send(request, expired(tokenFor(root))));
        for (const [name, verdict] of users)
          await check(`${name} at ${way}`, verdict, send(request, tokenFor(name)));
      }
      for (const [name, verdict] of users) {
        await check(`the certificate of ${name}`, verdict, callWithCertificate(path, request, name));
      }
    }
  }
  t.diagnostic(
    `${methods.length} methods, ${[...table.values()].flat().length} requests, ${callCount} calls`,
  );
});

/** Restores the state that the rows rely on, after a request has changed it. */
async function undo(method: Method): Promise<void> {
  if (method === auth.authDisable) await change({ authEnable: {} });
  if (method === lock.lock) {
    await change({ deleteRange: { key: utf8("aa/"), rangeEnd: utf8("aa0"), prevKv: false } });
  }
  if (method === lease.leaseRevoke) await change(...leasedKey("y", leases.y));
}

test("a method without an access rule is denied even to root", async () => {
  const route: Route = { ...(routes.get(maintenance.status.path) as Route), path: "/etcdserverpb.KV/New" };
  const [gated] = withAccessChecks([route], member.api);
  assert.ok(gated?.kind === "unary");
  assert.throws(() => gated.handler({}, certified("root")), /permission denied/);
});

function show(request: object): string {
  return JSON.stringify(request, (_, value) =>
    typeof value === "bigint"
      ? String(value)
      : value instanceof Uint8Array
        ? Buffer.from(value).toString()
        : value,
  );
}
