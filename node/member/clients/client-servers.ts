// Starts the gRPC and HTTP servers, which call the services, and opens their listeners.

import { Readable } from "node:stream";
import type { AuditLog } from "../../api/audit/audit-log.ts";
import { LeaderMonitor } from "../../api/leader-monitor.ts";
import type { MemberApi } from "../../api/member-api.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import { shownCommandLine } from "../../config/secrets.ts";
import type { TracingConfig } from "../../config/tracing-config.ts";
import { noNode } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import type { HttpResponse } from "../../lib/net/http-exchange.ts";
import { withAccessChecks } from "../../network/grpc/access-gate.ts";
import { HealthService } from "../../network/grpc/health.ts";
import { withLearnerChecks } from "../../network/grpc/learner-gate.ts";
import { type MemberServices, memberRoutes } from "../../network/grpc/member-routes.ts";
import type { Route } from "../../network/grpc/routes.ts";
import { GrpcServer } from "../../network/grpc/server.ts";
import { traced } from "../../network/grpc/traced-routes.ts";
import { Gateway } from "../../network/http/gateway/gateway.ts";
import { MemberHttpServer } from "../../network/http/server.ts";
import type { HttpStatus } from "../../network/http/status-port.ts";
import type { Credentials } from "../../network/tls/credentials.ts";
import type { Profiler } from "../../observe/profiles/profiler.ts";
import { realClock } from "../../observe/real-clock.ts";
import { type MemberMetrics, metricsContentType } from "../../observe/registry.ts";
import type { Tracer } from "../../observe/tracing/tracer.ts";
import { alarmName, alarmText } from "../../wire/alarm-text.ts";
import { services as methods } from "../../wire/services.ts";
import { type Listeners, openListeners } from "./client-listeners.ts";
import type { ConnectionLimit } from "./connection-limit.ts";
import { debugVars } from "./debug-vars.ts";
import { reportRequestFailures } from "./request-failures.ts";

/** How long in-flight requests may take to finish when the member stops. */
const drainGraceMs = 2000;

export interface ClientServers {
  /** Opens the client listeners. Until then, the checks that need a quorum fail. */
  listen(): Promise<void>;
  stop(): Promise<void>;
}

export interface ClientServersOptions {
  readonly config: MemberConfig;
  readonly log: Logger;
  readonly onUnexpected: (error: unknown) => never;
  readonly api: MemberApi;
  readonly services: MemberServices;
  readonly metrics: MemberMetrics;
  /** The TLS credentials of the client listeners; undefined if no certificate is configured. */
  readonly tls: Credentials | undefined;
  readonly connections: ConnectionLimit;
  readonly audit?: AuditLog | undefined;
}

/** Opens only the metrics listeners. */
export async function openClientServers(options: ClientServersOptions): Promise<ClientServers> {
  const { config, log, api, services, metrics, tls, connections, audit } = options;
  const { replica } = api;
  const monitor = new LeaderMonitor(replica, realClock, config.electionTimeoutMs);
  const onUnexpected = reportRequestFailures({
    log,
    counter: metrics.internalErrors,
    exit: options.onUnexpected,
  });
  const health = new HealthService(log);
  const profiler = config.enablePprof ? await startProfiler(log) : undefined;
  let clientListeners: Listeners | undefined;
  const http = (kind: "client" | "metrics", gateway?: Gateway): MemberHttpServer =>
    new MemberHttpServer({
      kind,
      onUnexpected,
      profiles: profiler,
      gateway,
      member: httpStatus(api, services.kv, () => clientListeners !== undefined),
      log,
      metrics: metrics.health,
      scrape: () => metrics.scrape(),
      scrapeContentType: metricsContentType,
      corsOrigins: config.corsOrigins,
      hostWhitelist: config.hostWhitelist,
    });
  const common = {
    admission: services.admission,
    memory: services.memory,
    traffic: services.traffic,
    audit,
    leader: monitor,
    metrics: metrics.grpc,
    log,
    onUnexpected,
    maxRequestBytes: config.maxRequestBytes,
    maxConcurrentStreams: config.maxConcurrentStreams,
    keepaliveIntervalMs: config.grpcKeepaliveIntervalMs,
    keepaliveTimeoutMs: config.grpcKeepaliveTimeoutMs,
    keepaliveMinTimeMs: config.grpcKeepaliveMinTimeMs,
    warningUnaryRequestDurationMs: config.warningUnaryRequestDurationMs,
    logsEveryCall: config.log.level === "debug",
  };
  const checked = withLearnerChecks(
    withAccessChecks([...memberRoutes(services), ...health.routes()], api),
    () => replica.isLearner,
  );
  const routes = audit === undefined ? checked : await withAuditLog(checked, audit);
  const tracer = config.tracing === undefined ? undefined : await startTracer(config.tracing, log);
  const hasHttpUrls = config.listenClientHttpUrls.length > 0;
  const grpc = new GrpcServer({
    ...common,
    routes: tracer === undefined ? routes : traced(routes, tracer),
    http: async (request) => (hasHttpUrls ? notGrpc() : clientHttp.inject(request)),
  });
  const { maxRequestBytes } = config;
  const gateway = config.enableGrpcGateway
    ? new Gateway({ calls: grpc.local, audit, maxRequestBytes })
    : undefined;
  const clientHttp = http("client", gateway);
  const metricsHttp = http("metrics");
  const overHttp2 = {
    http: new GrpcServer({ ...common, routes: [], http: (request) => clientHttp.inject(request) }),
    metrics: new GrpcServer({ ...common, routes: [], http: (request) => metricsHttp.inject(request) }),
  };
  const servers = {
    grpc,
    http: clientHttp,
    metrics: metricsHttp,
    overHttp2,
    tls,
    connections,
    memory: services.memory,
  };
  const metricsListeners = await openListeners(config, servers, log, ["metrics"]);
  return {
    async listen() {
      clientListeners = await openListeners(config, servers, log, ["client"]);
      health.setServing(true);
    },
    async stop() {
      health.setServing(false);
      clientListeners?.close();
      metricsListeners.close();
      monitor.stop();
      services.lock.stop();
      services.election.stop();
      await Promise.all([
        // The archiver's stream is drained, so it gets the last writes even if all members stop at about the same time.
        grpc.stop(drainGraceMs, [methods.archive.entries.path]),
        overHttp2.http.stop(drainGraceMs),
        overHttp2.metrics.stop(drainGraceMs),
        clientHttp.stop(drainGraceMs),
        metricsHttp.stop(drainGraceMs),
      ]);
      profiler?.stop();
      await tracer?.stop();
    },
  };
}

/** The wrappers are outside of all checks, so that they see the rejections. They are imported only when they are needed. */
async function withAuditLog(routes: readonly Route[], audit: AuditLog): Promise<readonly Route[]> {
  const { audited } = await import("../../network/grpc/audited-routes.ts");
  return audited(routes, audit);
}

/** The tracer and its gRPC client are imported only when tracing is enabled. */
async function startTracer(tracing: TracingConfig, log: Logger): Promise<Tracer> {
  const { Tracer } = await import("../../observe/tracing/tracer.ts");
  log.info("distributed tracing setup enabled");
  return new Tracer(tracing, log);
}

/** The profiler is imported only when it is enabled, since V8's inspector costs memory. */
async function startProfiler(log: Logger): Promise<Profiler> {
  const { Profiler } = await import("../../observe/profiles/profiler.ts");
  log.info("pprof is enabled", { path: "/debug/pprof" });
  return Profiler.start();
}

/** Returns the response of a Go gRPC server to a non-gRPC request. It is used when HTTP has separate listeners. */
function notGrpc(): HttpResponse {
  return { status: 415, fields: [], body: Readable.from([]) };
}

function httpStatus(api: MemberApi, kv: MemberServices["kv"], hasStarted: () => boolean): HttpStatus {
  const { replica } = api;
  const commandLine = shownCommandLine(process.argv.slice(2));
  return {
    alarms: () =>
      replica.applier.alarms.raised().map((alarm) => ({ name: alarmName(alarm), text: alarmText(alarm) })),
    hasLeader: () => replica.leader !== noNode,
    isLearner: () => replica.isLearner,
    async probeRead(options) {
      if (!options.isSerializable && !hasStarted())
        throw new Error("the member has not caught up with its cluster yet");
      await kv.probe(options);
    },
    serverVersion: () => replica.compatibleVersion,
    clusterVersion: () => replica.members.clusterVersion,
    storageVersion: () => replica.applier.storageVersion,
    commandLine,
    debugVars: () => debugVars(replica.raftStatus, commandLine),
  };
}
