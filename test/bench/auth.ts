// The cost of authentication: the same requests on one member with it disabled and enabled, and a burst of concurrent
// logins.
import { TestClient } from "../conformance/client.ts";
import { succeed } from "../e2e/support/kv.ts";
import { type Member, start } from "../tools/member.ts";
import { leaderOf } from "./cluster.ts";
import { type Contender, startCluster } from "./contenders.ts";
import { type GrpcCall, h2load } from "./load.ts";
import { metricOf, preciseCpuSecondsOf } from "./process.ts";
import { type Figure, figuresOf, median } from "./table.ts";

const key = "/app/settings";
const turns = 9;
const loginCount = 64;
const timeoutMs = 60_000;
const put = { path: "/etcdserverpb.KV/Put", type: "PutRequest", request: { key, value: "v".repeat(256) } };
const range = { path: "/etcdserverpb.KV/Range", type: "RangeRequest", request: { key } };
const loads = [
  { calls: 60_000, connections: 10, streams: 100 },
  { calls: 15_000, connections: 4, streams: 4 },
];

/** The requests run as a non-root user with permissions for one prefix. */
export async function measureAuth(contender: Contender, callsDivisor: number): Promise<Figure[]> {
  const member = await start(contender);
  const client = new TestClient(member.endpoint);
  try {
    await addUsers(client);
    const figures: Figure[] = [];
    for (const [name, call] of Object.entries({ put, range }))
      for (const load of loads) {
        const calls = load.calls / callsDivisor;
        const cost = async (made: GrpcCall) => {
          const before = await preciseCpuSecondsOf(member.pid);
          await h2load(member, made, calls, load);
          return (await preciseCpuSecondsOf(member.pid)) - before;
        };
        const ratios: number[] = [];
        for (let turn = 0; turn < turns; turn++) {
          const off = await cost(call);
          ratios.push((await whileEnabled(member, client, (token) => cost({ ...call, token }))) / off);
        }
        const workload = `authentication: ${name}, ${load.connections} x ${load.streams}`;
        figures.push(...figuresOf(workload, { "CPU on / off": median(ratios) }));
      }
    return figures;
  } finally {
    client.close();
    await member.stop();
  }
}

/** The logins go to the leader of three members. */
export async function measureLogins(contender: Contender): Promise<Figure[]> {
  const cluster = await startCluster(contender);
  const leader = await leaderOf(cluster);
  const client = new TestClient(leader.endpoint, timeoutMs);
  try {
    await addUsers(client);
    await succeed(client, "AuthEnable", {});
    const lateHeartbeats = () => metricOf(leader, "etcd_server_heartbeat_send_failures_total");
    const [lateBefore, startedMs] = [await lateHeartbeats(), performance.now()];
    await Promise.all(Array.from({ length: loginCount }, () => authenticate(client, "app")));
    return figuresOf(`authentication: ${loginCount} logins at once`, {
      "took ms": performance.now() - startedMs,
      "late heartbeats": (await lateHeartbeats()) - lateBefore,
    });
  } finally {
    client.close();
    await cluster.stop();
  }
}

async function addUsers(client: TestClient): Promise<void> {
  for (const name of ["root", "app"]) {
    await succeed(client, "UserAdd", { name, password: name });
    await succeed(client, "RoleAdd", { name });
    await succeed(client, "UserGrantRole", { user: name, role: name });
  }
  const perm = { permType: "READWRITE", key: "/app/", range_end: "/app0" };
  await succeed(client, "RoleGrantPermission", { name: "app", perm });
}

async function authenticate(client: TestClient, name: string): Promise<string> {
  return String((await succeed(client, "Authenticate", { name, password: name }))["token"]);
}

/** Runs `work` with authentication enabled. Throws if any request was rejected, which h2load does not detect. */
async function whileEnabled<T>(
  member: Member,
  client: TestClient,
  work: (token: string) => Promise<T>,
): Promise<T> {
  await succeed(client, "AuthEnable", {});
  const result = await work(await authenticate(client, "app"));
  const outcome = await client.call("AuthDisable", {}, { token: await authenticate(client, "root") });
  if (!outcome.ok) throw new Error(`AuthDisable: ${outcome.text}`);
  const rejected = await metricOf(member, 'grpc_server_handled_total\\{(?!.*"OK").*\\}');
  if (rejected > 0) throw new Error(`${rejected} requests were rejected`);
  return result;
}
