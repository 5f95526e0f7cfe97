// The process_* and nodejs_* metrics of a member and of the operator.

import { collectDefaultMetrics, type Registry } from "prom-client";
import { timerMsMax } from "../lib/clock.ts";

/**
 * Registers prom-client's default metrics without those of the event loop's utilization, whose timer would wake an idle
 * process ten times a second. The library cannot turn that timer off, so it gets the longest period.
 */
export function addProcessMetrics(registry: Registry, { lagPeriodMs = 10 } = {}): void {
  collectDefaultMetrics({
    register: registry,
    eventLoopMonitoringPrecision: lagPeriodMs,
    eventLoopUtilizationTimeout: timerMsMax,
  });
  for (const type of ["summary", "histogram"])
    registry.removeSingleMetric(`nodejs_eventloop_utilization_${type}`);
}
