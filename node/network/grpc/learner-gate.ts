// Rejects most RPCs on a learner: it has no vote and may be far behind, so clients should use other members. A learner
// serves only serializable reads, its status, its usage, and snapshots. The operator can also get its KV hash.

import { membershipOverride } from "../../api/call.ts";
import { apiError } from "../../api/errors.ts";
import type { RangeRequest } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { withCheck } from "./gated-route.ts";
import type { Route } from "./routes.ts";

const learnerPaths: ReadonlySet<string> = new Set([
  services.maintenance.status.path,
  services.maintenance.snapshot.path,
  ...Object.values(services.usage).map(({ path }) => path),
]);

/** Returns the same routes, wrapped to reject requests while `isLearner` returns true. */
export function withLearnerChecks(routes: readonly Route[], isLearner: () => boolean): readonly Route[] {
  return routes.map((route) => (learnerPaths.has(route.path) ? route : withLearnerCheck(route, isLearner)));
}

function withLearnerCheck(route: Route, isLearner: () => boolean): Route {
  const isRange = route.path === services.kv.range.path;
  const isHash = route.path === services.maintenance.hashKV.path;
  return withCheck(route, (request, call) => {
    if (!isLearner() || (isRange && (request as RangeRequest).serializable)) return;
    if (isHash && call.metadata.get(membershipOverride) === "true") return;
    throw apiError("notSupportedForLearner");
  });
}
