// Puts the real API layer on a simulated member.

import type { Tokens } from "../../../../node/api/auth/tokens.ts";
import { MemberApi } from "../../../../node/api/member-api.ts";
import { silentLogger } from "../../../../node/lib/log.ts";
import { silentMetrics } from "../../../../node/lib/silent-metrics.ts";
import type { SimMember } from "../sim-member.ts";
import type { ScriptedCluster } from "./scripted-cluster.ts";

export function apiOf(cluster: ScriptedCluster, member: SimMember): MemberApi {
  const [replica, clock] = [cluster.replica(member.id), member.clockOf(member.incarnation)];
  return new MemberApi({
    ...{ replica, clock, txnOpsMax: 128, requestBytesMax: 1_000, slowApplyMs: 100 },
    ...{ metrics: silentMetrics, log: silentLogger, tokens: {} as Tokens, usesCertificates: false },
  });
}
