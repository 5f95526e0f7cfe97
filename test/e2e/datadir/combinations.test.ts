// Combinations of WAL, .snap files, snap/db, CURRENT and store, from real members that run in this process.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { SeededRandom } from "../../../node/lib/random.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import {
  allCombinations,
  base64,
  type Call,
  createSources,
  expectRightOrRejected,
  put,
  rejectionOf,
  withMember,
} from "../../../node/member/testing/data-dirs.ts";

/** Without --full, only every 13th combination runs. 13 is prime, so every file still comes from every origin. */
const stride = isFull ? 1 : 13;

for (const hasSnapshots of [true, false]) {
  for (const other of ["otherHistory", "otherCluster"] as const) {
    const log = hasSnapshots ? "starts from a snapshot" : "has all entries";
    test(`a member serves correct data or fails to start with any mix of missing, older and ${other} files, when the WAL ${log}`, async (t) => {
      const sources = await createSources(scratchDir(t), hasSnapshots);
      const all = allCombinations(["present", "missing", "older", other], hasSnapshots);
      for (const combination of all.filter((_, i) => i % stride === 0)) {
        await expectRightOrRejected(sources, combination);
      }
    });
  }
}

test("the startup check of the store against the WAL passes after any sequence of requests", async (t) => {
  const dataDir = join(scratchDir(t), "data");
  const random = new SeededRandom(23);
  const key = (): string => base64(`key${random.below(3)}`);
  const value = (): string => base64(`value${random.below(1000)}`);
  const putOp = () => ({ request_put: { key: key(), value: value() } });
  const requests: readonly ((call: Call) => Promise<unknown>)[] = [
    (call) => put(call, `key${random.below(3)}`, `${random.below(1000)}`),
    (call) => call("kv/put", { key: key(), value: value() }),
    (call) => call("kv/put", { key: key(), value: value(), lease: 7 }),
    (call) => call("kv/put", { key: key(), ignore_value: true }),
    (call) => call("kv/deleterange", { key: key(), range_end: random.below(2) === 0 ? "" : "AA==" }),
    (call) =>
      call("kv/txn", {
        compare: [{ key: key() }],
        success: [putOp()],
        failure: [{ request_txn: { success: [putOp()] } }],
      }),
    (call) => call("lease/grant", { ID: 7, TTL: 600 }),
    (call) => call("lease/revoke", { ID: 7 }),
    async (call) => {
      const { header } = await call("kv/range", { key: key() });
      await call("kv/compaction", { revision: (header as { revision: string }).revision, physical: true });
    },
    async (call) => {
      await call("maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: 1 });
      await put(call, "rejected", "1");
    },
    (call) => call("maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE", memberID: 1 }),
    (call) => call("maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE", memberID: 1 }),
  ];
  for (let starts = 0; starts < (isFull ? 100 : 25); starts++) {
    await withMember(dataDir, {}, async (call) => {
      for (let i = 0; i < 3; i++) await requests[random.below(requests.length)]?.(call);
    });
  }
  assert.equal(await rejectionOf(dataDir), undefined);
});
