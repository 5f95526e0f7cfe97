// Runs a check before the handler of a route. The learner and authorization checks use it to reject requests.

import type { Call, Reply } from "../../api/call.ts";
import type { Route } from "./routes.ts";

/** Throws ApiError to reject a call. `request` is only given for unary calls and server streams. */
export type RouteCheck = (request: unknown, call: Call) => void;

export function withCheck(route: Route, check: RouteCheck): Route {
  // One wrapper serves every kind of handler: it passes on a direct handler's `reply`, and returns the others' results.
  const handler = route.handler as (request: unknown, call: Call, reply?: Reply<unknown>) => unknown;
  // This wrapper is on the hot path of every request, so it must not allocate.
  const checked: typeof handler = (request, call, reply) => {
    check(request, call);
    return handler(request, call, reply);
  };
  return { ...route, handler: checked } as Route;
}
