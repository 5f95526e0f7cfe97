// Many keys: loading them, a page and a count of them, and one request that deletes all.
import type { TestClient } from "../../conformance/client.ts";
import { succeed } from "../../e2e/support/kv.ts";
import { deleteAll, fill } from "../bulk.ts";
import { hold, type Row } from "../scene.ts";

const all = { key: "k", range_end: "l" };
const reads = 5;

export const keys: Row = {
  name: "keys",
  unit: "keys of 256 B",
  size: 10_000_000,
  async run(scene) {
    const subject = await scene.start();
    const { client, member } = subject;
    await scene.measure("load", subject, () =>
      fill(member, { prefix: "k", count: scene.size, valueBytes: 256 }),
    );
    await scene.measure(`first 1,000 of all, ${reads} times`, subject, async () => {
      for (let i = 0; i < reads; i++) await succeed(client, "Range", { ...all, limit: 1_000 });
    });
    await scene.measure(`count all, ${reads} times`, subject, async () => {
      for (let i = 0; i < reads; i++) {
        const counted = await countOf(client);
        hold(counted === scene.size, `${scene.size} keys are counted, not ${counted}`);
      }
    });
    await scene.measure("delete all in one request", subject, () => deleteAll(client, all));
  },
};

async function countOf(client: TestClient): Promise<number> {
  const { count } = await succeed(client, "Range", { ...all, count_only: true });
  return Number(count ?? 0);
}
