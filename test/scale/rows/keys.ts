// Many keys: loading them, reading a page, counting them, and deleting all in one request.
import type { TestClient } from "../../conformance/client.ts";
import { succeed } from "../../e2e/support/kv.ts";
import { deleteAll, fill } from "../bulk.ts";
import { expect, type Row } from "../row-run.ts";

const all = { key: "k", range_end: "l" };
const reads = 5;

export const keys: Row = {
  name: "keys",
  unit: "keys of 256 B",
  size: 10_000_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { client, member } = subject;
    await rowRun.measure("load", subject, () =>
      fill(member, { prefix: "k", count: rowRun.size, valueBytes: 256 }),
    );
    await rowRun.measure(`first 1,000 of all, ${reads} times`, subject, async () => {
      for (let i = 0; i < reads; i++) await succeed(client, "Range", { ...all, limit: 1_000 });
    });
    await rowRun.measure(`count all, ${reads} times`, subject, async () => {
      for (let i = 0; i < reads; i++) {
        const counted = await countOf(client);
        expect(counted === rowRun.size, `${rowRun.size} keys are counted, not ${counted}`);
      }
    });
    await rowRun.measure("delete all in one request", subject, () => deleteAll(client, all));
  },
};

async function countOf(client: TestClient): Promise<number> {
  const { count } = await succeed(client, "Range", { ...all, count_only: true });
  return Number(count ?? 0);
}
