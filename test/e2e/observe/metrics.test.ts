// Dashboards and alerts written for etcd must work with etcdlike. Both run the same workload, and the test compares
// their metrics: names, types, labels, and which values changed. The differences must be exactly those in the table
// below.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { MemberKind } from "../../tools/member.ts";
import { TestCluster } from "../support/clusters.ts";
import { type Exposition, scrape } from "./exposition.ts";
import { runClusterWorkload, runSingleMemberWorkload, workFlags } from "./work.ts";

type Difference =
  /** Only etcd has the metric, or only etcdlike has it. */
  | "only etcd"
  | "only here"
  /** The series have different labels. */
  | "labels"
  /** The value changed in only one of the two implementations. */
  | "moved";

/** Every difference with its reason. The names are patterns, and each has to match something that differs. */
const differences: readonly (readonly [Difference, RegExp, string])[] = [
  ["only here", /^etcdlike_/, "our own"],
  ["only here", /^nodejs_/, "of the runtime"],
  ["only here", /^process_(cpu_(user|system)_seconds_total|heap_bytes)$/, "what Node knows beside etcd's"],
  ["labels", /^grpc_server_/, "RangeStream is a call of etcd 3.7"],
  ["moved", /^etcd_debugging_store_(reads|writes)_total$/, "there is no v2 store"],
];

/** These differences depend on whether an event happens before or after the scrape. */
const timingDifferences: typeof differences = [
  [
    "labels",
    /^etcd_network_peer_received_bytes_total$/,
    "etcd counts what keeps a stream alive as from member 0",
  ],
  ["moved", /^grpc_server_handled_total$/, "a client that ends its keepalives is no failure of the server"],
];

/** Process metrics, which change independently of the workload. V8 does not expose some of them. */
const processMetrics = /^(go|process|os)_/;
/** Database sizes, which a flush may leave unchanged, and metrics that move only on a busy machine. */
const timingDependent =
  /^etcd_mvcc_db_|^etcd_server_(slow_|read_indexes_failed|proposals_(failed|pending)|leader_changes)|_(pending_events|slow_watcher)_total$/;
/** These metrics appear only after a connection has failed. */
const failures = /^etcd_network_(disconnected_peers_total|.*_failures(_total)?)$/;

interface Observed {
  /** The type of every metric. */
  readonly types: ReadonlyMap<string, string>;
  /** Whether the workload changed each series, by metric. */
  readonly series: ReadonlyMap<string, ReadonlyMap<string, boolean>>;
}

async function observe(kind: MemberKind): Promise<Observed> {
  const cluster = await TestCluster.open({ kinds: [kind], flags: workFlags });
  try {
    const member = cluster.member(0);
    const url = `http://${member.endpoint}`;
    const before = await scrape(url);
    await runSingleMemberWorkload(member);
    await runClusterWorkload(cluster, member);
    await eventually("the keys are counted, and a round trip was measured", async () => {
      const now = await scrape(url);
      // A metric has a TYPE line before it has a series.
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
      // Durations vary, so only a histogram's count is compared.
      const isTime = family.type === "histogram" && !one.name.endsWith("_count");
      moved.set(key, !isTime && one.value !== (valuesBefore.get(key) ?? 0));
    }
    series.set(name, moved);
  }
  return { types, series };
}

/** Masks member IDs and runtime versions, which differ between runs. */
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
      else if (
        theirs.get(key) !== own.get(key) &&
        !processMetrics.test(name) &&
        !timingDependent.test(name)
      ) {
        yield ["moved", name, key];
      }
    }
  }
}

test("after the same workload, the metrics of etcd and etcdlike differ only as listed in the table", {
  timeout: 600_000,
}, async () => {
  const etcd = await observe("etcd");
  const ours = await observe("etcdlike");
  const found = [...differencesOf(etcd, ours)];
  const isKnown = ([what, name]: readonly [Difference, string, string]): boolean =>
    [...differences, ...timingDifferences].some(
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
