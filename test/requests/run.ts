// Sends generated requests for every RPC to one server, or to two in lockstep whose responses are compared.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { SeededRandom } from "../../node/lib/random.ts";
import { type Method, methods, services } from "../../node/wire/services.ts";
import { type InputMessage, show } from "../conformance/messages.ts";
import { deviations, equivalentForEtcd, mayCrashEtcd, toleratedReplies } from "./deviations.ts";
import { type Fields, recipesOf, type Value } from "./generate.ts";
import { gatewayPaths, isExtensionMethod, type Reply, type Request, type Transport } from "./send.ts";
import { type Caller, callers, type Subject } from "./subject.ts";

/** The flags of every server under test. */
export const serverFlags = ["--bcrypt-cost=4", "--unsafe-no-fsync", "--log-level=info"];

export interface RunOptions {
  readonly seed: number;
  /** How many requests each RPC gets at most, for each caller and transport. */
  readonly requestsMax: number;
  /** Replaces `requestsMax` for a transport while authentication is off, when requests get past the permission checks. */
  readonly openRequestsMax?: Partial<Record<Transport, number>>;
  /** The etcdlike member, if it gets the requests. */
  readonly ours?: Subject;
  /** A real etcd, if it gets the requests. */
  readonly etcd?: Subject;
  /** Selects requests that are skipped for all servers. */
  readonly isSkipped?: ((request: Request) => boolean) | undefined;
  /** Only RPCs whose path contains this. */
  readonly only?: string | undefined;
  /** Called with a description of each request whose responses differ or reveal a bug. */
  readonly onProblem: (text: string) => void;
}

const requestsPerReset = 20;
const { cluster, election, maintenance, watch } = services;

/**
 * Returns the number of requests, and leaves authentication enabled. Rejects, naming the request, when a server stops
 * responding.
 */
export async function sendRequests(options: RunOptions): Promise<number> {
  const { seed, requestsMax, openRequestsMax, ours, etcd, only, isSkipped, onProblem } = options;
  const subjects = [ours, etcd].filter((one) => one !== undefined);
  const random = new SeededRandom(seed);
  const closing = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(closing.unref(), "listening");
  const { port } = closing.address() as AddressInfo;
  let requestCount = 0;
  let revision = 0n;
  for (const caller of callers) {
    if (caller === "no token") await Promise.all(subjects.map((one) => one.enableAuth()));
    for (const [method, transport] of routes(only)) {
      const recipes = recipesOf(method.requestType, port)
        .map((recipe) => ({ recipe, rank: random.below(2 ** 30) }))
        .sort((a, b) => a.rank - b.rank)
        .slice(0, (caller === "anybody" ? openRequestsMax?.[transport] : undefined) ?? requestsMax);
      for (const { recipe } of recipes) {
        if (requestCount++ % requestsPerReset === 0) {
          [revision = 0n] = await Promise.all(subjects.map((one) => one.reset()));
        }
        const fields = harmless(method, transport, recipe({ random, revision, port }), requestCount);
        const request = { method, fields, transport };
        if (isSkipped?.(request) === true || (etcd !== undefined && mayCrashEtcd(request))) continue;
        const problem = await problemOf(request, caller, {
          ours,
          etcd: isExtensionMethod(method) ? undefined : etcd,
        });
        if (problem !== undefined) onProblem(problem);
      }
    }
  }
  closing.close();
  return requestCount;
}

function routes(only = ""): readonly (readonly [Method, Transport])[] {
  // Skip Observe: it has no response until an election has a leader, and it decodes the same request as Leader.
  return methods
    .filter((method) => method.path.includes(only) && method !== election.observe)
    .flatMap((method) => [[method, "gRPC"] as const, [method, "JSON"] as const])
    .filter(([method, transport]) => transport === "gRPC" || gatewayPaths.has(method));
}

/** Changes the few valid requests that would leave the cluster without a quorum or at another version, or get no response. */
function harmless(method: Method, transport: Transport, fields: Fields, serial: number): Fields {
  const isSelf = (id: Value | undefined) => (id as Fields | undefined)?.["member"] === "self";
  // Keep one field: two fields of a oneof are malformed JSON, after which the stream stays open and silent.
  if (method === watch.watch && transport === "JSON")
    return Object.fromEntries(Object.entries(fields).slice(0, 1));
  if (method === cluster.memberAdd) {
    // An extra URL gives each member a unique ID.
    const urls = (fields["peerURLs"] ?? []) as readonly Value[];
    return {
      ...fields,
      isLearner: true,
      peerURLs: urls.length > 0 ? [...urls, `unix://added:${serial}`] : [],
    };
  }
  if ((method === cluster.memberUpdate || method === cluster.memberRemove) && isSelf(fields["ID"])) {
    return { ...fields, ID: { member: "learner" } };
  }
  if (method === maintenance.downgrade && fields["action"] === 1n && /3\.5/.test(String(fields["version"]))) {
    return { ...fields, action: 0n };
  }
  // A fence would reject the writes that follow.
  const ttlSeconds = Number(fields["ttl_seconds"]);
  if (method === services.archive.fence && ttlSeconds > 0 && ttlSeconds <= 300) return {};
  return fields;
}

async function problemOf(
  request: Request,
  caller: Caller,
  servers: { readonly ours: Subject | undefined; readonly etcd: Subject | undefined },
): Promise<string | undefined> {
  const { method, transport, fields } = request;
  const what = `${method.name} over ${transport} as ${caller}: ${show(fields as InputMessage).slice(0, 600)}`;
  const isDeviation = deviations.some(({ applies }) => applies(request));
  const send = (name: string, subject: Subject | undefined, sent: Request) =>
    subject
      ?.send(sent, caller)
      .then((reply) => {
        if (reply.code === 14 && !reply.body.startsWith("etcdserver:")) throw new Error(reply.body);
        return reply;
      })
      .catch((cause: Error) => {
        throw new Error(`${name} does not respond after ${what}: ${cause.message}`, { cause });
      });
  const [ours, etcd] = await Promise.all([
    send("our member", servers.ours, request),
    send(
      "etcd",
      isDeviation ? undefined : servers.etcd,
      servers.ours === undefined ? request : equivalentForEtcd(request),
    ),
  ]);
  if (ours?.code === 13 && !ours.body.startsWith("grpc: ")) return `${what}\n  ours: ${shown(ours)}`;
  if (ours === undefined || etcd === undefined) return undefined;
  if (ours.code === etcd.code && ours.body === etcd.body) return undefined;
  if (toleratedReplies.some(({ applies }) => applies(request, etcd, ours))) return undefined;
  return `${what}\n  etcd: ${shown(etcd)}\n  ours: ${shown(ours)}`;
}

function shown({ code, body }: Reply): string {
  return `code ${code} ${JSON.stringify(body)
    .replaceAll('\\"', '"')
    .replace(/(.)\1{40,}/g, "$1$1$1...")
    .slice(0, 500)}`;
}
