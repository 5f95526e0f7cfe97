// A cache lists objects in the order of their arrival, and the API server by name. Both must lead to the same decision.
import assert from "node:assert/strict";
import { test } from "node:test";
import { kinds } from "../kube/objects.ts";
import type { Member } from "../model/objects.ts";
import { readCaches } from "./readers.ts";
import { rejection } from "./testing/member-model.ts";
import { Run } from "./testing/run.ts";

function read(listed: readonly Member[]): readonly Member[] {
  const namespace = listed[0]?.metadata.namespace ?? "";
  return readCaches([{ resource: kinds.member, all: () => listed }], namespace, "c").members;
}

test("a member behind an alias with ordinals is replaced although the cache has another order", async () => {
  const aliases = [{ name: "old-headless", port: 2379, ordinals: { prefix: "old", count: 3 } }];
  const run = new Run({ spec: {} });
  run.set({ services: { aliases } });
  await run.until(() => run.isReady());
  const stored = run.state.bind(run);
  run.state = () => ({ ...stored(), members: read(stored().members) });
  run.frozen = {
    get members() {
      return read(stored().members.toReversed());
    },
  };
  const { sim } = run;
  const [old] = sim.entries;
  assert.ok(old);
  // The removal is delayed, so that the old and the new Pod of the slot are both ready voters.
  const [remove, acceptedFromMs] = [sim.remove.bind(sim), sim.nowMs + 60_000];
  sim.remove = (at, id) =>
    sim.nowMs < acceptedFromMs ? Promise.reject(rejection("etcdserver: unhealthy cluster")) : remove(at, id);
  const metadata = { deletionTimestamp: new Date(sim.nowMs).toISOString() };
  sim.api.edit("etcdlikemembers", old.name, { metadata });
  await run.until(() => sim.entries.every(({ id }) => id !== old.id) && run.isReady());
  assert.equal(sim.entries.length, 3);
  assert.ok(await run.isStable());
});
