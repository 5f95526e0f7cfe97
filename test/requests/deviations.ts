// The complete list of generated requests that are not sent to etcd, or for which etcdlike deliberately responds
// differently.
import { parsePeerUrls } from "../../node/core/membership/peer-urls.ts";
import { services } from "../../node/wire/services.ts";
import type { Fields, Value } from "./generate.ts";
import type { Reply, Request } from "./send.ts";

interface Deviation {
  readonly what: string;
  readonly applies: (request: Request) => boolean;
}

const { auth, cluster, election, health, kv, maintenance, watch } = services;
const lengthOf = (fields: Fields, name: string): number => String(fields[name] ?? "").length;

/** Only etcdlike gets these requests. They change nothing there, so both servers keep the same state. */
export const deviations: readonly Deviation[] = [
  {
    what: "RangeStream, which etcd 3.6 does not have",
    applies: ({ method }) => method === kv.rangeStream,
  },
  {
    what: "a new user or role with a name above 32,768 bytes: etcd exits, we reject it",
    applies: ({ method, fields }) =>
      (method === auth.userAdd || method === auth.roleAdd) && lengthOf(fields, "name") > 32_768,
  },
  {
    what: "Alarm with an unknown action: etcd exits, we list the alarms",
    applies: ({ method, fields }) =>
      method === maintenance.alarm && ![0n, 1n, 2n].includes((fields["action"] ?? 0n) as bigint),
  },
  {
    what: "a negative watch filter over JSON: etcd's gateway fails to encode it, we ignore it as both do over gRPC",
    applies: ({ method, transport, fields }) =>
      method === watch.watch &&
      transport === "JSON" &&
      (((fields["create_request"] as Fields | undefined)?.["filters"] ?? []) as readonly bigint[]).includes(
        -1n,
      ),
  },
  {
    what: "MemberUpdate with an invalid URL or none: etcd exits, we reject it",
    applies: ({ method, fields }) =>
      method === cluster.memberUpdate &&
      parsePeerUrls((fields["peerURLs"] ?? []) as readonly string[]) === undefined,
  },
];

/** Both servers get these requests, but the matching responses are allowed to differ. */
export const toleratedReplies: readonly {
  readonly what: string;
  readonly applies: (request: Request, etcd: Reply, ours: Reply) => boolean;
}[] = [
  {
    what: "a JSON response with a name that is not UTF-8: etcd fails the call, we escape its bytes",
    applies: ({ transport }, { body }) => transport === "JSON" && / contains invalid UTF-8$/.test(body),
  },
  {
    what: "an invalid request by a caller who may not make it: etcd and we check a few in another order",
    applies: ({ method }, etcd, ours) =>
      [cluster.memberAdd, auth.userAdd, auth.userChangePassword, election.resign].some(
        (one) => one === method,
      ) &&
      [etcd, ours].some(({ body }) => /(user name is empty|permission denied)$/.test(body)) &&
      [etcd, ours].some(({ body }) => /(URLs are invalid|exceeds 72 bytes|key is not provided)$/.test(body)),
  },
  {
    what: "a health check that is not strictly protobuf: etcd decodes only these strictly, we decode all alike",
    applies: ({ method }, { body }) => method.service === health.check.service && body.startsWith("grpc: "),
  },
];

export const rewrittenForEtcd =
  "an empty range_end that is encoded in a read: etcd takes it for all keys from the key on, we take it for an absent one";

/** Returns the request to which etcd must respond as etcdlike does to the original. */
export function equivalentForEtcd(request: Request): Request {
  const { method, transport, fields } = request;
  const isAffected = transport === "gRPC" && (method === kv.range || method === kv.txn);
  return isAffected ? { ...request, fields: withoutEmptyRangeEnd(fields) } : request;
}

function withoutEmptyRangeEnd(fields: Fields): Fields {
  const inner = (value: Value): Value =>
    typeof value === "object" ? withoutEmptyRangeEnd(value as Fields) : value;
  const kept = Object.entries(fields).filter(([name, value]) => name !== "range_end" || value !== "");
  return Object.fromEntries(
    kept.map(([name, value]) => [name, Array.isArray(value) ? value.map(inner) : inner(value as Value)]),
  );
}

/** Returns the values of all fields with this name, at any depth. */
function valuesOf(name: string, within: Value): readonly Value[] {
  if (typeof within !== "object") return [];
  return Object.entries(within).flatMap(([key, value]) => (key === name ? [value] : valuesOf(name, value)));
}

export const skippedBesideEtcd =
  "a transaction with both a deletion up to the last key and ignore_value or ignore_lease: etcd may exit";

/**
 * Neither server gets such a request beside etcd, because the store's state decides whether it fails or changes keys.
 * test/e2e/mixed/equal-outcomes.test.ts has the case that fails.
 */
export function mayCrashEtcd({ fields }: Request): boolean {
  return (
    valuesOf("range_end", valuesOf("request_delete_range", fields)).includes("\0") &&
    ["ignore_value", "ignore_lease"].some((name) => valuesOf(name, fields).includes(true))
  );
}

/** etcd 3.5 exits on an unknown sort target, and on an unknown type of alarm. */
export function crashesEtcd35({ fields }: Request): boolean {
  const isUnknown = (name: string, last: bigint) =>
    (valuesOf(name, fields) as readonly bigint[]).some((value) => value < 0n || value > last);
  return isUnknown("sort_target", 4n) || isUnknown("alarm", 2n);
}
