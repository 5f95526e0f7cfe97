// Creates all metrics of a member: those of etcd with their names, labels and buckets, and a few of our own.

import { createHistogram } from "node:perf_hooks";
import { type Gauge, Registry } from "prom-client";
import { addProcessMetrics } from "../common/process-metrics.ts";
import { timerMsMax } from "../lib/clock.ts";
import type { NodeId } from "../lib/ids.ts";
import type { Metrics } from "../lib/metrics.ts";
import { buildVersion } from "../lib/version.ts";
import type { GrpcMetrics } from "../network/grpc/metrics.ts";
import type { HealthMetrics } from "../network/http/status-port.ts";
import type { PeerMetrics } from "../network/peer/port.ts";
import { addZeroFamilies, coreMetrics } from "./core-metrics.ts";
import { descriptorLimit, openDescriptors } from "./descriptors.ts";
import { createFactory } from "./families.ts";
import { grpcMetrics } from "./grpc-metrics.ts";
import { healthMetrics, scrapeMetrics } from "./http-metrics.ts";
import { type CounterValue, type Family, gaugeFamily, labelGauge, promMetric } from "./instruments.ts";
import { metricsOf37 } from "./metrics-37.ts";
import { peerMetrics } from "./peer-metrics.ts";
import { runtimeFamilies } from "./runtime-metrics.ts";
import { cachePerScrape, type StatusReading, statusFamilies } from "./status.ts";

export interface RegistryOptions {
  /** Adds histograms of RPC durations. */
  readonly isExtensive: boolean;
  readonly features: readonly {
    readonly name: string;
    readonly stage: string;
    readonly isOn: boolean;
    readonly isAddedIn37?: boolean;
  }[];
  /** The live count of the log lines that the rate limit has suppressed, by message. */
  readonly suppressedLines?: ReadonlyMap<string, number> | undefined;
}

export interface MemberMetrics {
  readonly core: Metrics;
  readonly grpc: GrpcMetrics;
  readonly health: HealthMetrics;
  /** Counts requests that failed because of a bug. */
  readonly internalErrors: CounterValue;
  /** Records by how many milliseconds a timer of the main thread was late. */
  readonly observeLag: (ms: number) => void;
  /** Adds the gauges that are read from the member at every scrape. Call this once, when the member exists. */
  attachStatus(read: () => StatusReading): void;
  /** Adds further metrics. */
  attach(families: readonly Family[]): void;
  /** Returns the metrics for the peer adapter. Call this once, when the member knows its id. */
  attachPeers(local: NodeId): PeerMetrics;
  /** Returns the text of /metrics. */
  scrape(): Promise<string>;
}

export const metricsContentType = "text/plain; version=0.0.4; charset=utf-8";

export function createMetrics({ isExtensive, features, suppressedLines }: RegistryOptions): MemberMetrics {
  const factory = createFactory();
  const factoryOf37 = createFactory();
  const { families, gauge } = factory;
  let isAt37 = (): boolean => false;
  const core = { ...coreMetrics(factory), ...metricsOf37(factoryOf37) };
  addZeroFamilies(factory);
  families.push(
    labelGauge("etcd_server_go_version", "The runtime's version, as a label.", {
      server_go_version: `node${process.version}`,
    }),
    labelGauge("etcdlike_build_info", "Always 1. The version label holds the etcdlike version.", {
      version: buildVersion,
    }),
    gaugeFamily("etcd_server_feature_enabled", "Feature gates, one where on.", () =>
      features
        .filter(({ isAddedIn37 }) => isAddedIn37 !== true || isAt37())
        .map(({ name, stage, isOn }) => ({ labels: { name, stage }, value: Number(isOn) })),
    ),
  );
  gauge("os_fd_used", "Open file descriptors.", openDescriptors);
  gauge("os_fd_limit", "Limit of open file descriptors.", descriptorLimit);
  families.push(...runtimeFamilies());
  const grpc = grpcMetrics(factory, isExtensive);
  const health = healthMetrics(factory);
  const internalErrors = factory.counter(
    "etcdlike_server_internal_errors_total",
    "Client requests that failed because of a bug in the member.",
  );
  families.push({
    name: "etcdlike_log_lines_suppressed_total",
    help: "Log lines that the rate limit suppressed, by message.",
    type: "counter",
    samples: () => [...(suppressedLines ?? [])].map(([msg, value]) => ({ labels: { msg }, value })),
  });
  const scrapes = scrapeMetrics(factory);

  const registry = new Registry();
  register(registry, families);
  const registryOf37 = new Registry();
  register(registryOf37, factoryOf37.families);
  const observeLag = addNodeMetrics(registry);

  return {
    core,
    grpc,
    health,
    internalErrors,
    observeLag,
    attachStatus(read) {
      const latest = cachePerScrape(read);
      isAt37 = () => latest().clusterVersion === "3.7";
      register(registry, statusFamilies(latest));
    },
    attach: (added) => register(registry, added),
    attachPeers(local) {
      const added: Family[] = [];
      const peers = peerMetrics({ families: added }, local);
      register(registry, added);
      return peers;
    },
    async scrape() {
      scrapes.inFlight += 1;
      try {
        const text = (await Promise.all([registry.metrics(), isAt37() ? registryOf37.metrics() : ""])).join(
          "",
        );
        scrapes.succeeded += 1;
        return text;
      } finally {
        scrapes.inFlight -= 1;
      }
    },
  };
}

function register(registry: Registry, families: readonly Family[]): void {
  for (const family of families) registry.registerMetric(promMetric(family));
}

/**
 * Adds prom-client's metrics, and returns `observeLag`. prom-client reports the time between two ticks of a 10 ms timer as
 * the event loop's lag. That timer would cause most of an idle member's wake-ups, so it is off, and the values are 10 ms
 * plus the observed lags since the last scrape.
 */
function addNodeMetrics(registry: Registry): (ms: number) => void {
  addProcessMetrics(registry, { lagPeriodMs: timerMsMax });
  const micros = createHistogram();
  const gauge = (name: string) => registry.getSingleMetric(`nodejs_eventloop_lag_${name}seconds`) as Gauge;
  const first = gauge("") as Gauge & { collect(): void };
  const collect = first.collect.bind(first);
  // This runs before the other gauges are read.
  first.collect = () => {
    collect();
    const { count, min, max, mean, stddev } = micros;
    const [p50, p90, p99] = [50, 90, 99].map((percent) => micros.percentile(percent));
    for (const [name, value] of Object.entries({ min, max, mean, stddev, p50, p90, p99 }))
      gauge(`${name}_`).set(count === 0 ? 0 : Number(value) / 1e6);
    micros.reset();
  };
  return (ms) => micros.record(Math.round(1000 * (10 + ms)));
}
