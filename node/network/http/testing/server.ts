// Starts the HTTP server of a healthy member, for tests.

import { silentLogger } from "../../../lib/log.ts";
import { type HttpServerOptions, MemberHttpServer } from "../server.ts";

export function startHttpServer(changes: Partial<HttpServerOptions> = {}): MemberHttpServer {
  return new MemberHttpServer({
    kind: "client",
    member: {
      alarms: () => [],
      hasLeader: () => true,
      isLearner: () => false,
      clusterVersion: () => "3.6.0",
      storageVersion: () => "3.6.0",
      serverVersion: () => "3.6.14",
      commandLine: ["etcdlike"],
      debugVars: () => ({}),
      probeRead: async () => {},
    },
    log: silentLogger,
    onUnexpected() {},
    metrics: { health() {}, check() {} },
    scrape: async () => "# metrics\n",
    scrapeContentType: "text/plain",
    corsOrigins: ["*"],
    hostWhitelist: ["*"],
    ...changes,
  });
}
