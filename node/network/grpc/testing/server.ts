// Starts a gRPC server for tests. By default it has a leader and logs nothing.

import { Readable } from "node:stream";
import { admissionOf, clientMemoryOf } from "../../../api/testing/admission.ts";
import type { Clock } from "../../../lib/clock.ts";
import { silentLogger } from "../../../lib/log.ts";
import { GrpcServer, type GrpcServerOptions } from "../server.ts";
import { silentGrpcMetrics } from "./silent-metrics.ts";

const clock: Clock = {
  nowMs: () => performance.now(),
  after(delayMs, fn) {
    const timer = setTimeout(fn, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
  defer: (fn) => void setImmediate(fn),
};

type Wanted = Pick<GrpcServerOptions, "routes" | "onUnexpected">;

export function startGrpcServer(options: Wanted & Partial<GrpcServerOptions>): GrpcServer {
  return new GrpcServer({
    admission: admissionOf(clock),
    memory: clientMemoryOf(),
    leader: { hasLeader: () => true, onLeaderLost: () => () => {} },
    metrics: silentGrpcMetrics,
    traffic: { request() {}, streamed() {} },
    log: silentLogger,
    http: async () => ({ status: 404, fields: [], body: Readable.from([]) }),
    maxRequestBytes: 1024 * 1024,
    maxConcurrentStreams: 100,
    keepaliveIntervalMs: 0,
    keepaliveTimeoutMs: 0,
    keepaliveMinTimeMs: 5000,
    warningUnaryRequestDurationMs: 300,
    logsEveryCall: false,
    ...options,
  });
}
