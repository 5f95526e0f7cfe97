import assert from "node:assert/strict";
import { test } from "node:test";
import { hashAll, type KvHash } from "./hash-all.ts";
import { MemberError } from "./port.ts";

const rejected = (text: string) => Promise.reject(new MemberError(11, `etcdserver: ${text}`, "HashKV"));

/** A fake store whose hash equals the requested revision. */
function hashOf(store: Omit<KvHash, "hash">, revision: number): Promise<KvHash> {
  if (revision > store.revision) return rejected("mvcc: required revision is a future revision");
  return Promise.resolve({
    ...store,
    revision: revision || store.revision,
    hash: revision || store.revision,
  });
}

async function compare(
  stores: Record<string, { revision: number; compactRevision: number }>,
  onPause: () => void = () => {},
) {
  const requestHash = (name: string, revision: number) =>
    stores[name] === undefined ? rejected("rpc not supported for learner") : hashOf(stores[name], revision);
  return Object.fromEntries(await hashAll(["a", "b", "learner"], requestHash, async () => onPause()));
}

test("waits for a lagging member to reach the newest revision before hashing it", async () => {
  const b = { revision: 7, compactRevision: 0 };
  const found = await compare({ a: { revision: 9, compactRevision: -1 }, b }, () => (b.revision += 3));
  assert.deepEqual(found, { a: { hash: "0/9" }, b: { hash: "0/9" } });
});

test("reports a member that never reaches another member's revision", async () => {
  const found = await compare({
    a: { revision: 9, compactRevision: 0 },
    b: { revision: 8, compactRevision: 0 },
  });
  assert.deepEqual(found["b"], { error: "it lacks revisions that another member has" });
});

test("requests all KV hashes again if a compaction happens between two hash requests", async () => {
  const b = { revision: 9, compactRevision: 0 };
  const found = await compare({ a: { revision: 9, compactRevision: 5 }, b }, () => (b.compactRevision = 5));
  assert.deepEqual(found, { a: { hash: "5/9" }, b: { hash: "5/9" } });
});
