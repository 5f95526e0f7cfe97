import type { TestClient } from "../conformance/client.ts";
import { revisionOf, succeed } from "../e2e/support/kv.ts";
import type { StoreState } from "./layout.ts";

/** Returns the member's current revision and KV hash. */
export async function stateOf(client: TestClient): Promise<StoreState> {
  // A linearizable read waits until a member that has just started has applied its whole Raft log.
  const revision = revisionOf(await succeed(client, "Range", { key: "any" }));
  return { revision, hash: Number((await succeed(client, "HashKV", { revision }))["hash"]) };
}
