// Many keys in random order. Each put touches a different part of the key index, so its cost could grow with the store.
import { fill } from "../bulk.ts";
import { expect, type Row } from "../row-run.ts";

const keysPerTxn = 125;
const workers = 16;
/** Coprime with every power of ten, so that every key is visited once. */
const stride = 7_368_787;

export const growth: Row = {
  name: "growth",
  unit: "keys of 256 B in no order",
  size: 10_000_000,
  async run(rowRun) {
    const { size } = rowRun;
    const subject = await rowRun.start();
    const load = (what: string, first: number, count: number) => {
      const numberAt = (i: number) => ((first + i) * stride) % size;
      return rowRun.measure(`${what}, ${keysPerTxn} to a transaction`, subject, (requestsMs) =>
        fill(
          subject.member,
          { prefix: "k", count, valueBytes: 256, keysPerTxn, workers, numberAt },
          requestsMs,
        ),
      );
    };
    const tenth = Math.ceil(size / 10);
    await load("load nine tenths", 0, size - tenth);
    await load("load the last tenth", size - tenth, tenth);
    const all = { key: "k", range_end: "l", count_only: true };
    const outcome = await subject.client.call("Range", all);
    expect(outcome.ok && Number(outcome.response["count"]) === size, `${size} keys are counted`);
  },
};
