// Many keys in no order: each belongs to another place of the key index, so a large store could cost more for every one.
import { fill } from "../bulk.ts";
import { hold, type Row } from "../scene.ts";

const keysPerTxn = 125;
const lanes = 16;
/** Not a factor of any size that is a power of ten, so that every key comes once. */
const stride = 7_368_787;

export const growth: Row = {
  name: "growth",
  unit: "keys of 256 B in no order",
  size: 10_000_000,
  async run(scene) {
    const { size } = scene;
    const subject = await scene.start();
    const load = (what: string, first: number, count: number) => {
      const numberAt = (i: number) => ((first + i) * stride) % size;
      return scene.measure(`${what}, ${keysPerTxn} to a transaction`, subject, (requestsMs) =>
        fill(
          subject.member,
          { prefix: "k", count, valueBytes: 256, keysPerTxn, lanes, numberAt },
          requestsMs,
        ),
      );
    };
    const tenth = Math.ceil(size / 10);
    await load("load nine tenths", 0, size - tenth);
    await load("load the last tenth", size - tenth, tenth);
    const all = { key: "k", range_end: "l", count_only: true };
    const outcome = await subject.client.call("Range", all);
    hold(outcome.ok && Number(outcome.response["count"]) === size, `${size} keys are counted`);
  },
};
