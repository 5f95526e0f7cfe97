// Values of 10 kB: the member's memory use while it stores them, and the cost of reading them all.

import { succeed } from "../../e2e/support/kv.ts";
import { fill } from "../bulk.ts";
import { expect, type Row } from "../row-run.ts";

const valueBytes = 10_000;
const pageKeys = 100;

export const values: Row = {
  name: "values",
  unit: "values of 10 kB",
  size: 500_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { client, member } = subject;
    await rowRun.measure("load", subject, () =>
      fill(member, { prefix: "v", count: rowRun.size, valueBytes }),
    );
    const seen = await rowRun.measure("read all, 100 a page", subject, async () => {
      let [count, key] = [0, "v"];
      for (;;) {
        const page = await succeed(client, "Range", { key, range_end: "w", limit: pageKeys });
        const kvs = (page["kvs"] ?? []) as readonly { readonly key: Uint8Array }[];
        count += kvs.length;
        const last = kvs.at(-1);
        if (last === undefined || page["more"] !== true) return count;
        key = `${new TextDecoder().decode(last.key)}\0`;
      }
    });
    expect(seen === rowRun.size, `all ${rowRun.size} values are read, not ${seen}`);
  },
};
