// Reports the state of a running archiver over HTTP: /status as JSON for the operator, /metrics for Prometheus, and /ready for a probe.

import { once } from "node:events";
import { Gauge, Registry } from "prom-client";
import { createServer } from "../../../lib/net/node-http.ts";
import { isAfterGap } from "../format/descent.ts";
import { damageOf, timeText } from "../read/overview.ts";
import type { Moment } from "../read/spans.ts";
import { abandonedOf, parentNumberOf, timelineOf, tipsOf } from "../read/timelines.ts";
import type { ArchiverState } from "../write/archiver.ts";

const idleTimeoutMs = 10_000;
const listedMax = 32;

const lastGapMsOf = ({ overview }: ArchiverState) =>
  overview.ranges.findLast(({ record }) => isAfterGap(record))?.record.startedMs;
/** The last restorable point of the range that is being written, or else of the archive. */
const lastPointOf = ({ rows, current }: ArchiverState) =>
  (rows.findLast(({ range }) => range.record.id === current?.id) ?? rows.at(-1))?.last;

const gauges: readonly (readonly [
  name: string,
  help: string,
  value: (state: ArchiverState) => number | undefined,
])[] = [
  ["lag_seconds", "Age of the newest moment that can be restored.", ({ lagMs }) => lagMs / 1000],
  [
    "restorable",
    "1 if the files of the newest archived state have been read back and are intact, otherwise 0. Absent during the first check.",
    ({ isRestorable }) => (isRestorable === undefined ? undefined : Number(isRestorable)),
  ],
  [
    "failures",
    "Number of the archiver's tasks that are failing and being retried.",
    ({ problems }) => problems.length,
  ],
  [
    "standby",
    "1 if the archiver stands by while another one writes, otherwise 0.",
    (state) => Number(state.isStandby),
  ],
  [
    "unknown_entry",
    "1 if the archiver has stopped at an entry of etcd that it does not understand, otherwise 0.",
    (state) => Number(state.hasUnknownEntry),
  ],
  [
    "foreign_cluster",
    "1 if the archiver rejects its cluster, because the archive belongs to another one, otherwise 0.",
    (state) => Number(state.foreignCluster !== undefined),
  ],
  [
    "first_recoverable_timestamp_seconds",
    "First recoverable time, or 0.",
    ({ rows }) => (rows[0]?.first.timeMs ?? 0) / 1000,
  ],
  [
    "last_recoverable_timestamp_seconds",
    "Last recoverable time, or 0.",
    (state) => (lastPointOf(state)?.timeMs ?? 0) / 1000,
  ],
  [
    "last_gap_timestamp_seconds",
    "Time when the last gap was found, or 0.",
    (state) => (lastGapMsOf(state) ?? 0) / 1000,
  ],
  [
    "last_damage_timestamp_seconds",
    "Time when a missing or damaged file was last found, or 0.",
    (state) => (state.lastDamageMs ?? 0) / 1000,
  ],
];

function statusText(state: ArchiverState): string {
  const { overview, rows, current, isRestorable, lagMs, lastDamageMs, foreignCluster, problems } = state;
  const time = (timeMs: number | undefined) => (timeMs === undefined ? undefined : timeText(timeMs));
  const moment = (one: Moment | undefined) => one && { time: timeText(one.timeMs), revision: one.revision };
  const recipients = overview.ranges.flatMap(({ bases }) => bases.map((base) => base.recipients));
  const { tree } = overview;
  const [abandoned, tips] = [abandonedOf(tree), tipsOf(tree)];
  return JSON.stringify({
    first: moment(rows[0]?.first),
    last: moment(lastPointOf(state)),
    completeAt: time(lastPointOf(state)?.timeMs),
    ...{ timeline: current?.timeline, lagSeconds: lagMs / 1000, isRestorable, foreignCluster, problems },
    lastGapAt: time(lastGapMsOf(state)),
    lastDamageAt: time(lastDamageMs),
    damage: damageOf(overview).slice(-listedMax),
    ranges: rows.slice(-listedMax).map(({ range: { record }, span, first, last }) => ({
      timeline: record.timeline,
      clusterId: record.clusterId,
      parentTimeline: parentNumberOf(timelineOf(tree, record)),
      isAbandoned: abandoned.includes(timelineOf(tree, record)) || undefined,
      isReplaced: !tips.includes(timelineOf(tree, record)),
      ...{ first: moment(first), last: moment(last), keyCount: span.keyCount ?? undefined },
    })),
    recipients: [
      ...new Map(recipients.filter((set) => set.length > 0).map((set) => [`${set}`, set])).values(),
    ],
  });
}

/** Resolves when the server listens. It does not keep the process alive. Rejects if the address cannot be bound. */
export async function serveStatus(
  address: { readonly host: string | undefined; readonly port: number },
  state: () => ArchiverState,
): Promise<void> {
  const registry = new Registry();
  for (const [name, help, value] of gauges) {
    new Gauge({
      name: `etcdlike_archive_${name}`,
      help,
      registers: [registry],
      collect() {
        const now = value(state());
        if (now === undefined) this.remove();
        else this.set(now);
      },
    });
  }
  const server = createServer(async ({ url }, response) => {
    if (url === "/status")
      response.writeHead(200, { "content-type": "application/json" }).end(statusText(state()));
    else if (url === "/ready") response.writeHead(state().isReady ? 200 : 503).end();
    else if (url !== "/metrics") response.writeHead(404).end();
    else response.writeHead(200, { "content-type": registry.contentType }).end(await registry.metrics());
  });
  server.maxConnections = 64;
  server.setTimeout(idleTimeoutMs).listen(address).unref();
  await once(server, "listening");
}
