// Reports the state of a running archiver over HTTP: /status as JSON for the operator, and /metrics for Prometheus.

import { once } from "node:events";
import { Gauge, Registry } from "prom-client";
import { createServer } from "../../lib/net/node-http.ts";
import type { ArchiverState } from "./archiver.ts";
import { timeText } from "./points.ts";

const idleTimeoutMs = 10_000;

function summaryOf({ ranges, current, completeMs, problems }: ArchiverState, startedMs: number) {
  const records = [...ranges.map(({ record }) => record), ...(current === undefined ? [] : [current])];
  return {
    first: ranges[0]?.first,
    last: ranges.at(-1)?.last,
    completeMs,
    timeline: current?.timeline,
    lagSeconds: Math.max(0, Date.now() - (completeMs ?? startedMs)) / 1000,
    lastGapMs: records.findLast(({ reason }) => reason === "gap")?.startedMs,
    problems,
  };
}

/** Resolves when the server listens. It does not keep the process alive. Rejects if the address cannot be bound. */
export async function serveStatus(
  address: { readonly host: string | undefined; readonly port: number },
  state: () => ArchiverState,
): Promise<void> {
  const startedMs = Date.now();
  const summary = () => summaryOf(state(), startedMs);
  const registry = new Registry();
  const gauge = (name: string, help: string, value: () => number) =>
    new Gauge({
      name: `etcdlike_archive_${name}`,
      help,
      registers: [registry],
      collect() {
        this.set(value());
      },
    });
  const seconds = (timeMs: number | undefined) => (timeMs ?? 0) / 1000;
  gauge("lag_seconds", "Age of the newest moment that is archived completely.", () => summary().lagSeconds);
  gauge("first_recoverable_timestamp_seconds", "First recoverable time, or 0.", () =>
    seconds(summary().first?.timeMs),
  );
  gauge("last_recoverable_timestamp_seconds", "Last recoverable time, or 0.", () =>
    seconds(summary().last?.timeMs),
  );
  gauge("last_gap_timestamp_seconds", "Time when the last gap was found, or 0.", () =>
    seconds(summary().lastGapMs),
  );
  const statusText = () => {
    const { first, last, completeMs, lastGapMs, ...rest } = summary();
    const moment = (one: typeof first) => one && { time: timeText(one.timeMs), revision: one.revision };
    return JSON.stringify({
      first: moment(first),
      last: moment(last),
      completeAt: completeMs && timeText(completeMs),
      lastGapAt: lastGapMs && timeText(lastGapMs),
      ...rest,
    });
  };
  const server = createServer(async ({ url }, response) => {
    if (url === "/status") response.writeHead(200, { "content-type": "application/json" }).end(statusText());
    else if (url !== "/metrics") response.writeHead(404).end();
    else response.writeHead(200, { "content-type": registry.contentType }).end(await registry.metrics());
  });
  server.maxConnections = 64;
  server.setTimeout(idleTimeoutMs).listen(address).unref();
  await once(server, "listening");
}
