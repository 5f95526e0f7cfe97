// The response fields in which two correct members may differ. This table is the only tolerance of the differential
// test. Every run prints it, and everything else must be equal, including the presence of fields.
import type { InputMessage, Message, Value } from "./messages.ts";

interface Context {
  readonly request: InputMessage;
  /** An upper bound on the time since any lease of this test was granted. */
  readonly leaseAgeSecondsMax: number;
}

interface MaskRow {
  /** The description in the printed table. */
  readonly what: string;
  readonly rule: string;
  /** The field paths that the row covers, without array indexes. Empty for ordering rules, such as those in watches.ts. */
  readonly paths: readonly string[];
  readonly replace: (value: Value, owner: Message, context: Context) => Value;
}

const hidden = () => "<masked>";
/** For tests that query a lease right after granting it. */
const leaseAgeSecondsDefault = 10;

const maskTable: readonly MaskRow[] = [
  {
    what: "cluster and member ids",
    rule: "derived from URLs and ports; present or absent is compared, the value is not",
    paths: ["header.cluster_id", "header.member_id", "members.ID", "leader", "alarms.memberID"],
    replace: hidden,
  },
  {
    what: "Raft term and index",
    rule: "elections and internal entries differ; present or absent is compared",
    paths: ["header.raft_term", "raftTerm", "raftIndex", "raftAppliedIndex"],
    replace: hidden,
  },
  {
    what: "database sizes",
    rule: "Status.dbSize and dbSizeInUse: present or absent is compared",
    paths: ["dbSize", "dbSizeInUse"],
    replace: hidden,
  },
  {
    what: "versions",
    rule: "Status.version and storageVersion: present or absent is compared",
    paths: ["version", "storageVersion"],
    replace: hidden,
  },
  {
    what: "listen ports",
    rule: "the port inside member URLs",
    paths: ["members.peerURLs", "members.clientURLs"],
    replace: (value) => String(value).replace(/:\d+$/, ":<port>"),
  },
  {
    what: "lease ids picked by the server",
    rule: "LeaseGrant with ID 0: a positive id is compared as such",
    paths: ["ID"],
    replace: (value, _owner, { request }) =>
      request["ID"] === undefined || request["ID"] === 0
        ? BigInt(String(value)) > 0n
          ? "<picked>"
          : value
        : value,
  },
  {
    what: "remaining lease time",
    rule: `LeaseTimeToLive.TTL: at most ${leaseAgeSecondsDefault} s below grantedTTL; in a history, at most as long as that has run`,
    paths: ["TTL"],
    replace: (value, owner, { leaseAgeSecondsMax }) => {
      const granted = owner["grantedTTL"];
      if (typeof value !== "bigint" || typeof granted !== "bigint") return value;
      return value <= granted && value >= granted - BigInt(Math.ceil(leaseAgeSecondsMax))
        ? "<granted, less what passed>"
        : value;
    },
  },
  {
    what: "keys of a lease",
    rule: "LeaseTimeToLive.keys is a set: compared sorted",
    paths: [],
    replace: hidden,
  },
  {
    what: "order of watch acknowledgements",
    rule: "created, events, canceled are compared in order per watch id; between watch ids, and against progress broadcasts, order is free",
    paths: [],
    replace: hidden,
  },
  {
    what: "batching of events",
    rule: "events are compared as one sequence per watch; each response keeps revisions whole and its header.revision is not below its events",
    paths: [],
    replace: hidden,
  },
  {
    what: "progress broadcasts",
    rule: "both drop them on an unsynced stream, so the test retries until it gets a response and compares that",
    paths: [],
    replace: hidden,
  },
];

export function printMask(): void {
  console.log("not compared, or compared by rule:");
  for (const row of maskTable) console.log(`  ${row.what}: ${row.rule}`);
}

const rowsByPath = new Map(maskTable.flatMap((row) => row.paths.map((path) => [path, row] as const)));

/** Returns a copy of the response in which every field in the table is masked. */
export function masked(
  response: Message,
  request: InputMessage = {},
  leaseAgeSecondsMax = leaseAgeSecondsDefault,
): Message {
  return maskMessage(response, "", { request, leaseAgeSecondsMax });
}

function maskMessage(message: Message, path: string, context: Context): Message {
  const copy: Record<string, Value> = {};
  for (const [name, value] of Object.entries(message)) {
    const here = path === "" ? name : `${path}.${name}`;
    // Inside a transaction's response, only header fields are masked.
    const row = rowsByPath.get(here);
    if (Array.isArray(value)) {
      const items = value.map((item: Value) => maskValue(item, here, row, message, context));
      copy[name] = name === "keys" ? items.sort(byText) : items;
    } else copy[name] = maskValue(value, here, row, message, context);
  }
  return copy;
}

function maskValue(
  value: Value,
  path: string,
  row: MaskRow | undefined,
  owner: Message,
  context: Context,
): Value {
  if (row !== undefined) return row.replace(value, owner, context);
  if (typeof value === "object" && !(value instanceof Uint8Array) && !Array.isArray(value))
    return maskMessage(value as Message, path, context);
  return value;
}

function byText(a: Value, b: Value): number {
  return Buffer.compare(Buffer.from(a as Uint8Array), Buffer.from(b as Uint8Array));
}
