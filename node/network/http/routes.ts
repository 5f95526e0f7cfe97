// etcd's HTTP endpoints other than the JSON gateway: health, version, debug variables and metrics, in etcd's formats.

import type { Logger } from "../../lib/log.ts";
import { bufferedResponse, type HttpRequest, type HttpResponse } from "../../lib/net/http-exchange.ts";
import { versionsJson } from "../../lib/version.ts";
import { type CheckType, checkNames, serveChecks, serveHealth } from "./health.ts";
import { profileRoutes } from "./profile-routes.ts";
import { decodePath, pathOf } from "./redirect.ts";
import type { HealthMetrics, HttpStatus, ProfilePort } from "./status-port.ts";
import { goError, queryOf, textResponse } from "./text-responses.ts";

export interface RouteOptions {
  /** The listener type: "client" also serves /version and /debug/vars; "metrics" is for --listen-metrics-urls. */
  readonly kind: "client" | "metrics";
  readonly member: HttpStatus;
  readonly log: Logger;
  readonly metrics: HealthMetrics;
  readonly scrape: () => Promise<string>;
  readonly scrapeContentType: string;
  /** Enables /debug/pprof/ on client listeners. */
  readonly profiles?: ProfilePort | undefined;
}

/** Serves a request, with status 404 for an unknown path. Rejects when a route fails. */
export type Routes = (request: HttpRequest) => Promise<HttpResponse>;

type Route = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>;

export function routesOf(options: RouteOptions): Routes {
  const { member, log } = options;
  const sinks = { log, metrics: options.metrics };
  const routes = new Map<string, Route>();
  routes.set("/metrics", async () =>
    bufferedResponse(200, ["content-type", options.scrapeContentType], await options.scrape()),
  );
  const onHealthRejected = (): void => log.warn("/health error", { "status-code": 405 });
  routes.set(
    "/health",
    onlyGet(
      async ({ path }) => textResponse(await serveHealth(member, queryOf(path), sinks)),
      onHealthRejected,
    ),
  );
  for (const type of ["livez", "readyz"] as const satisfies readonly CheckType[]) {
    for (const only of [undefined, ...checkNames(type)]) {
      const path = only === undefined ? `/${type}` : `/${type}/${only}`;
      const check: Route = async (request) =>
        goError(await serveChecks(type, only, member, queryOf(request.path), sinks));
      const onRejected = (): void => log.warn("Health request error", { path, "status-code": 405 });
      routes.set(path, onlyGet(check, onRejected));
    }
  }
  if (options.kind === "client") {
    routes.set(
      "/version",
      onlyGet(() => versionResponse(member)),
    );
    routes.set(
      "/debug/vars",
      onlyGet(() => varsResponse(member.debugVars())),
    );
    if (options.profiles !== undefined)
      for (const [path, route] of profileRoutes(options.profiles, member.commandLine))
        routes.set(path, route);
  }
  return async (request) => {
    const route = routes.get(decodePath(pathOf(request.path)) ?? "");
    return route === undefined ? goError({ status: 404, body: "404 page not found\n" }) : route(request);
  };
}

/** Wraps a route so that it rejects every method but GET. `onRejected` is called for each rejected request. */
function onlyGet(route: Route, onRejected?: () => void): Route {
  return (request) => {
    if (request.method === "GET") return route(request);
    onRejected?.();
    return goError({ status: 405, body: "Method Not Allowed\n" }, ["allow", "GET"]);
  };
}

function versionResponse(member: HttpStatus): HttpResponse {
  return bufferedResponse(200, ["content-type", "application/json"], versionsJson(member));
}

/** Writes variables in the form of Go's expvar, one on each line. */
function varsResponse(vars: Readonly<Record<string, unknown>>): HttpResponse {
  const lines = Object.entries(vars).map(
    ([name, value]) => `${JSON.stringify(name)}: ${JSON.stringify(value)}`,
  );
  const type = ["content-type", "application/json; charset=utf-8"];
  return bufferedResponse(200, type, `{\n${lines.join(",\n")}\n}\n`);
}
