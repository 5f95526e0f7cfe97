// The metrics of the HTTP listeners: health requests, the results of their checks, and scrapes.

import type { HealthMetrics } from "../network/http/status-port.ts";
import type { MetricFactory } from "./families.ts";
import { gaugeFamily } from "./instruments.ts";

export function healthMetrics({ families, counter }: MetricFactory): HealthMetrics {
  const successes = counter("etcd_server_health_success", "Health requests that succeeded.");
  const failures = counter("etcd_server_health_failures", "Health requests that failed.");
  const results = new Map<
    string,
    {
      readonly labels: { readonly name: string; readonly type: string };
      isOk: boolean;
      passed: number;
      failed: number;
    }
  >();
  families.push(
    gaugeFamily("etcd_server_healthcheck", "Last result of each check.", () =>
      [...results.values()].map(({ labels, isOk }) => ({ labels, value: Number(isOk) })),
    ),
    {
      name: "etcd_server_healthchecks_total",
      help: "Results of each check.",
      type: "counter",
      samples: () =>
        [...results.values()].flatMap(({ labels: { name, type }, passed, failed }) =>
          [
            { labels: { name, status: "success", type }, value: passed },
            { labels: { name, status: "error", type }, value: failed },
          ].filter(({ value }) => value > 0),
        ),
    },
  );
  return {
    health(isHealthy) {
      (isHealthy ? successes : failures).increment();
    },
    check(type, name, isOk) {
      const result = results.getOrInsert(`${type} ${name}`, {
        labels: { name, type },
        isOk,
        passed: 0,
        failed: 0,
      });
      result.isOk = isOk;
      if (isOk) result.passed += 1;
      else result.failed += 1;
    },
  };
}

export function scrapeMetrics({ families, gauge }: MetricFactory): { inFlight: number; succeeded: number } {
  const state = { inFlight: 0, succeeded: 0 };
  gauge("promhttp_metric_handler_requests_in_flight", "Scrapes being served.", () => state.inFlight);
  families.push({
    name: "promhttp_metric_handler_requests_total",
    help: "Scrapes by HTTP status.",
    type: "counter",
    samples: () => [
      { labels: { code: "200" }, value: state.succeeded },
      { labels: { code: "500" }, value: 0 },
      { labels: { code: "503" }, value: 0 },
    ],
  });
  return state;
}
