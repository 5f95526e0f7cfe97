// Creates the services that locks and elections need, for tests with one member.

import { type CallerClientOptions, createReadSlots } from "../../api/concurrency/caller-client.ts";
import { KvService } from "../../api/kv-service.ts";
import { LeaderClient } from "../../api/leader-calls.ts";
import { LeaseService } from "../../api/lease-service.ts";
import type { MemberApi } from "../../api/member-api.ts";
import { admissionOf } from "../../api/testing/admission.ts";
import { realClock } from "../../observe/real-clock.ts";

/** Server-chosen lease IDs start at 101. */
export function callerParts(
  api: MemberApi,
): CallerClientOptions & { readonly kv: KvService; readonly lease: LeaseService } {
  let granted = 100;
  const leader = new LeaderClient({ replica: api.replica, clock: realClock });
  const admission = admissionOf(realClock, { poolBytes: 1 << 20 });
  const newLeaseId = () => BigInt(++granted);
  return {
    api,
    readSlots: createReadSlots(),
    kv: new KvService(api, admission, () => {}),
    // The member is the leader, so it never forwards a request.
    lease: new LeaseService({ api, leader, calls: undefined as never, newLeaseId, admission }),
  };
}
