// An in-process single-member cluster with an in-memory log and store, for tests of services and access checks.

import { MemberApi, type MemberApiOptions } from "../../api/member-api.ts";
import type { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import type { ReplicaSettings } from "../../core/replica/options.ts";
import { silentLogger } from "../../lib/log.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { realClock } from "../../observe/real-clock.ts";
import { localReplica } from "./local-replica.ts";

export interface OneMember {
  readonly api: MemberApi;
  stop(): Promise<void>;
}

export async function startOneMember(
  options: Pick<MemberApiOptions, "tokens" | "usesCertificates"> & { readonly simpleTokens: SimpleTokens },
  settings: Partial<ReplicaSettings> = {},
): Promise<OneMember> {
  const replica = localReplica({ clock: realClock, tokens: options.simpleTokens, ...settings });
  await new Promise<void>((resolve) => replica.start(resolve));
  const api = new MemberApi({
    replica,
    clock: realClock,
    txnOpsMax: 128,
    requestBytesMax: 1024 * 1024,
    log: silentLogger,
    slowApplyMs: 100,
    metrics: silentMetrics,
    tokens: options.tokens,
    usesCertificates: options.usesCertificates,
  });
  return { api, stop: () => new Promise((resolve) => replica.stop(resolve)) };
}
