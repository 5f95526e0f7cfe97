// Runs a check before the handler of a route. The learner and authorization checks use it to reject requests.

import type { Call } from "../../api/call.ts";
import { never } from "../../lib/assert.ts";
import type { Route } from "./routes.ts";

/** Throws ApiError to reject a call. `request` is only given for unary calls and server streams. */
export type RouteCheck = (request: unknown, call: Call) => void;

export function withCheck(route: Route, check: RouteCheck): Route {
  switch (route.kind) {
    case "unary": {
      const { handler } = route;
      const checked: typeof handler = (request, call) => {
        check(request, call);
        return handler(request, call);
      };
      return { ...route, handler: checked };
    }
    case "direct": {
      const { handler } = route;
      // This wrapper is on the hot path of every request, so it must not allocate.
      const checked: typeof handler = (request, call, responder) => {
        check(request, call);
        handler(request, call, responder);
      };
      return { ...route, handler: checked };
    }
    case "serverStream": {
      const { handler } = route;
      const checked: typeof handler = (request, call) => {
        check(request, call);
        return handler(request, call);
      };
      return { ...route, handler: checked };
    }
    case "bidi": {
      const { handler } = route;
      const checked: typeof handler = (requests, call) => {
        check(requests, call);
        return handler(requests, call);
      };
      return { ...route, handler: checked };
    }
    default:
      return never(route);
  }
}
