import assert from "node:assert/strict";
import { test } from "node:test";
import { factors, type Row, rows } from "./nodes/matrix-rows.ts";

test("the three-node test matrix covers every pair of setting values", () => {
  const values = (Object.keys(factors) as (keyof Row)[]).flatMap((name) =>
    factors[name].map((value) => ({ name, value })),
  );
  const missing = values.flatMap((a, i) =>
    values.slice(i + 1).flatMap((b) => {
      const needsTls = a.name === "clientSource" || b.name === "clientSource";
      const isImpossible = a.name === b.name || (needsTls && a.name === "client" && a.value === "None");
      const isCovered = rows.some(
        (row) => row[a.name] === a.value && row[b.name] === b.value && !(needsTls && row.client === "None"),
      );
      return isImpossible || isCovered ? [] : [`${a.name}=${a.value} ${b.name}=${b.value}`];
    }),
  );
  assert.deepEqual(missing, []);
});
