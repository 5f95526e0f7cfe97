// Generates the reference of a Helm chart's values from values.yaml. As with helm-docs, a value is described by the
// comment above it that begins with "# --", and a described mapping is one value unless its keys are described too.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isMap, isNode, parseDocument, type YAMLMap } from "yaml";
import { code, prose, table } from "./markdown.ts";
import { type Page, page } from "./page.ts";

const charts = {
  etcdlike: {
    title: "Helm chart values",
    introduction: `These values configure the Helm chart that installs the operator. Set them with \`--set\` or in a values file. The clusters
themselves are configured through [custom resources](custom-resources.md).`,
  },
  "etcdlike-cluster": {
    title: "Cluster chart values",
    introduction:
      "These values configure the [cluster chart](../kubernetes/cluster-chart.md), which declares one cluster.",
  },
  "etcdlike-archive": {
    title: "Archive chart values",
    introduction:
      "These values configure the chart that [archives the etcd of a kubeadm control plane](../guides/kubeadm-recovery.md).",
  },
} as const;

interface Value {
  readonly name: string;
  /** The default as JSON. It is empty for a group, whose keys are listed as separate values. */
  readonly default: string;
  readonly description: string;
}

export function chartValuesPage(chart: keyof typeof charts): Page {
  const { title, introduction } = charts[chart];
  const source = `charts/${chart}/values.yaml`;
  const values = chartValues(readFileSync(join(import.meta.dirname, "..", "..", source), "utf8"));
  const rows = values.map((value) => [code(value.name), code(value.default), prose(value.description)]);
  return page({
    title,
    source,
    blocks: [introduction, table(["Value", "Default", "Description"], rows)],
    items: values,
  });
}

export function chartValues(yaml: string): readonly Value[] {
  const { contents, errors } = parseDocument(yaml);
  assert.deepEqual(errors, []);
  assert.ok(isMap(contents), "the values are not a mapping");
  return valuesIn(contents, "");
}

function valuesIn(map: YAMLMap, prefix: string): readonly Value[] {
  return map.items.flatMap(({ key, value }, i) => {
    const name = `${prefix}${String(key)}`;
    // The parser attaches the comment above the first key to the mapping.
    const comment = (isNode(key) && key.commentBefore) || (i === 0 && map.commentBefore) || "";
    const description = /^ -- (.*)/ms.exec(comment)?.[1] ?? "";
    const inner = isMap(value) ? valuesIn(value, `${name}.`) : [];
    const isGroup = inner.some((one) => description === "" || one.description !== "");
    if (!isGroup) return [{ name, default: JSON.stringify(value), description }];
    return comment === "" ? inner : [{ name, default: "", description: description || comment }, ...inner];
  });
}
