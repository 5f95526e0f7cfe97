// Dashboards and alerts that were made for etcd read our members. A real etcd and a member of ours do the same work, and
// their metrics are compared: names, types, labels, and which of them moved. They differ by the table below, and by all
// of it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { MemberKind } from "../../tools/member.ts";
import { TestCluster } from "../support/clusters.ts";
import { type Exposition, scrape } from "./exposition.ts";
import { workAlone, workFlags, workTogether } from "./work.ts";

type Difference =
  /** Only etcd has the metric, or only we have it. */
  | "only etcd"
  | "only here"
  /** Series with other labels. */
  | "labels"
  /** Only one of them changed its value. */
  | "moved";

/** Every difference with its reason. The names are patterns, and each has to match something that differs. */
const differences: readonly (readonly [Difference, RegExp, string])[] = [
  ["only here", /^etcdlike_/, "our own"],
  ["only here", /^nodejs_/, "of the runtime"],
  ["only here", /^process_(cpu_(user|system)_seconds_total|heap_bytes)$/, "what Node knows beside etcd's"],
  ["labels", /^grpc_server_/, "RangeStream is a call of etcd 3.7"],
  ["moved", /^etcd_debugging_store_(reads|writes)_total$/, "there is no v2 store"],
];

/** These depend on what comes first: an event, or the question for the metrics. */
const differencesByChance: typeof differences = [
  [
    "labels",
    /^etcd_network_peer_received_bytes_total$/,
    "etcd counts what keeps a stream alive as from member 0",
  ],
  ["moved", /^grpc_server_handled_total$/, "a client that ends its keepalives is no failure of the server"],
];

/** They say how the process is, and change by themselves. V8 does not tell some of them. */
const ofTheProcess = /^(go|process|os)_/;
/** Sizes of two different stores, which a flush may leave as they are, and what a busy machine makes slow. */
const byChance =
  /^etcd_mvcc_db_|^etcd_server_(slow_|read_indexes_failed|proposals_(failed|pending)|leader_changes)|_(pending_events|slow_watcher)_total$/;
/** They are there once a connection has failed. */
const failures = /^etcd_network_(disconnected_peers_total|.*_failures(_total)?)$/;

interface Observed {
  /** The type of every metric. */
  readonly types: ReadonlyMap<string, string>;
  /** Whether each series changed with the work, by metric. */
  readonly series: ReadonlyMap<string, ReadonlyMap<string, boolean>>;
}

async function observe(kind: MemberKind): Promise<Observed> {
  const cluster = await TestCluster.open({ kinds: [kind], flags: workFlags });
  try {
    const place = cluster.place(0);
    const url = `http://${place.endpoint}`;
    const before = await scrape(url);
    await workAlone(place);
    await workTogether(cluster, place);
    await eventually("the keys are counted, and a round trip was measured", async () => {
      const now = await scrape(url);
      // A metric is announced before it has a series.
      return ["etcd_debugging_mvcc_keys_total", "etcd_network_peer_round_trip_time_seconds"].every(
        (name) => (now.get(name)?.series.length ?? 0) > 0,
      );
    });
    return observedOf(before, await scrape(url));
  } finally {
    await cluster.stop();
  }
}

function observedOf(before: Exposition, after: Exposition): Observed {
  const valuesBefore = new Map(
    [...before.values()].flatMap(({ series }) => series).map((one) => [seriesKey(one), one.value]),
  );
  const types = new Map<string, string>();
  const series = new Map<string, Map<string, boolean>>();
  for (const [name, family] of after) {
    if (family.series.length === 0 || failures.test(name)) continue;
    types.set(name, family.type);
    const moved = new Map<string, boolean>();
    for (const one of family.series) {
      const key = seriesKey(one);
      // How long something took says nothing here; that it was measured does.
      const isTime = family.type === "histogram" && !one.name.endsWith("_count");
      moved.set(key, !isTime && one.value !== (valuesBefore.get(key) ?? 0));
    }
    series.set(name, moved);
  }
  return { types, series };
}

/** Ids of members, and versions of the runtime, are different ones every time. */
function seriesKey({
  name,
  labels,
}: {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}): string {
  const texts = Object.entries(labels).map(([label, value]) => {
    const isOwn = /^[0-9a-f]{12,16}$/.test(value) || label === "server_go_version" || label === "version";
    return `${label}=${isOwn ? "*" : value}`;
  });
  return `${name}{${texts.sort().join()}}`;
}

function* differencesOf(etcd: Observed, ours: Observed): Generator<readonly [Difference, string, string]> {
  for (const name of ours.types.keys()) if (!etcd.types.has(name)) yield ["only here", name, ""];
  for (const [name, type] of etcd.types) {
    const ownType = ours.types.get(name);
    if (ownType === undefined) {
      yield ["only etcd", name, ""];
      continue;
    }
    assert.equal(ownType, type, `the type of ${name}`);
    const theirs = etcd.series.get(name) ?? new Map<string, boolean>();
    const own = ours.series.get(name) ?? new Map<string, boolean>();
    for (const key of new Set([...theirs.keys(), ...own.keys()])) {
      if (!theirs.has(key) || !own.has(key)) yield ["labels", name, key];
      else if (theirs.get(key) !== own.get(key) && !ofTheProcess.test(name) && !byChance.test(name)) {
        yield ["moved", name, key];
      }
    }
  }
}

test("after the same work, etcd's metrics and ours differ by the table", { timeout: 600_000 }, async () => {
  const etcd = await observe("etcd");
  const ours = await observe("etcdlike");
  const found = [...differencesOf(etcd, ours)];
  const isKnown = ([what, name]: readonly [Difference, string, string]): boolean =>
    [...differences, ...differencesByChance].some(
      ([difference, pattern]) => difference === what && pattern.test(name),
    );
  assert.deepEqual(
    found.filter((one) => !isKnown(one)),
    [],
  );
  const unused = differences.filter(
    ([difference, pattern]) => !found.some(([what, name]) => what === difference && pattern.test(name)),
  );
  assert.deepEqual(unused, []);
});
