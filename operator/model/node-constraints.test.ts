import assert from "node:assert/strict";
import { test } from "node:test";
import { meetsConstraints } from "./node-constraints.ts";

const node = { name: "a", isCordoned: false, labels: { pool: "storage", cores: "8" }, taints: [] };

function requiring(...nodeSelectorTerms: readonly object[]) {
  return {
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
  };
}

const term = (key: string, operator: string, ...values: readonly string[]) => ({
  matchExpressions: [{ key, operator, values }],
});

test("a node meets a required node affinity if it matches all requirements of one term", () => {
  const table = [
    [[term("pool", "In", "web", "storage")], true],
    [[term("pool", "In", "web")], false],
    [[term("pool", "NotIn", "storage")], false],
    [[term("absent", "NotIn", "storage")], true],
    [[term("absent", "Exists")], false],
    [[term("constructor", "DoesNotExist")], true],
    [[term("cores", "Gt", "4")], true],
    [[term("cores", "Lt", "4")], false],
    [[term("pool", "In", "web"), term("cores", "Exists")], true],
    [
      [{ ...term("pool", "Exists"), matchFields: [{ key: "metadata.name", operator: "In", values: ["b"] }] }],
      false,
    ],
  ] as const;
  for (const [terms, expected] of table)
    assert.equal(meetsConstraints(node, requiring(...terms)), expected, JSON.stringify(terms));
});

test("a cordoned node takes only a Pod that tolerates the cordon", () => {
  const cordoned = { ...node, isCordoned: true };
  const tolerations = [{ key: "node.kubernetes.io/unschedulable", operator: "Exists" }];
  assert.deepEqual(
    [meetsConstraints(cordoned, {}), meetsConstraints(cordoned, { tolerations })],
    [false, true],
  );
});

test("a node must have the selector's labels, and no taint that the Pod does not tolerate", () => {
  assert.equal(meetsConstraints(node, { nodeSelector: { pool: "web" } }), false);
  const tainted = { ...node, taints: [{ key: "old", value: "true", effect: "NoSchedule" }] };
  const meets = (toleration: object) => meetsConstraints(tainted, { tolerations: [toleration] });
  assert.deepEqual([{ key: "old" }, { key: "old", value: "true" }, { operator: "Exists" }].map(meets), [
    false,
    true,
    true,
  ]);
});
