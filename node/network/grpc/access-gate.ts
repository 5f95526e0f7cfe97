// Rejects RPCs that the user is not permitted to call while authentication is enabled. The rules for each method are in
// api/auth/access-rules.ts.

import { accessRuleOf } from "../../api/auth/access-rules.ts";
import { apiError } from "../../api/errors.ts";
import type { MemberApi } from "../../api/member-api.ts";
import { never } from "../../lib/assert.ts";
import { withCheck } from "./gated-route.ts";
import type { Route, StreamHandler } from "./routes.ts";

/** Returns the same routes with a check before each handler that rejects callers without the required permissions. */
export function withAccessChecks(routes: readonly Route[], api: MemberApi): readonly Route[] {
  const { callers } = api;
  return routes.map((route) => {
    const checked = withCheck(route, (request, call) => {
      if (!callers.isAuthEnabled) return;
      const rule = accessRuleOf(route.path, request);
      switch (rule) {
        case "everybody":
        case "request":
          return;
        case "user":
          callers.requireUser(call);
          return;
        case "root":
          callers.requireRoot(call);
          return;
        case undefined:
          throw apiError("permissionDenied");
        default:
          never(rule);
      }
    });
    return withTokenBarrier(checked, api);
  });
}

/**
 * Makes a request wait for a read barrier if its auth token is newer than the state applied on this member. This
 * happens when the client authenticated through another member.
 */
function withTokenBarrier(route: Route, api: MemberApi): Route {
  const { callers } = api;
  switch (route.kind) {
    case "unary": {
      const { handler } = route;
      const waiting: typeof handler = (request, call) =>
        callers.hasUnappliedToken(call)
          ? api.readBarrier().then(() => handler(request, call))
          : handler(request, call);
      return { ...route, handler: waiting };
    }
    case "direct": {
      const { handler } = route;
      const waiting: typeof handler = (request, call, responder) => {
        if (callers.hasUnappliedToken(call))
          api.afterBarrier(responder, () => handler(request, call, responder));
        else handler(request, call, responder);
      };
      return { ...route, handler: waiting };
    }
    case "serverStream":
    case "bidi": {
      const handler = route.handler as StreamHandler;
      const waiting: typeof handler = (request, call) =>
        callers.hasUnappliedToken(call)
          ? afterBarrier(api, () => handler(request, call))
          : handler(request, call);
      return { ...route, handler: waiting };
    }
    default:
      return never(route);
  }
}

async function* afterBarrier(api: MemberApi, begin: () => AsyncIterable<unknown>): AsyncIterable<unknown> {
  await api.readBarrier();
  yield* begin();
}
