// Writes the thresholds and explanations of node/common/alerts.ts into the charts' alerting rules and runbooks. The rest of
// those files is written by hand.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { alerts } from "../../node/common/alerts.ts";
import type { Page } from "./page.ts";

const rulesPath = "charts/etcdlike/files/rules.yaml";
const archiveChart = "charts/etcdlike-archive";
const read = (path: string) => readFileSync(join(import.meta.dirname, "..", "..", path), "utf8");

/** Returns the files by their paths from the repository's root. */
export function alertFiles(): [string, Page][] {
  const files = new Map([[rulesPath, read(rulesPath)]]);
  const change = (path: string, pattern: string, text: string | number) => {
    const [before, found] = [files.get(path) ?? read(path), new RegExp(pattern)];
    if (!found.test(before)) throw new Error(`${path} has no match for ${pattern}`);
    files.set(
      path,
      before.replace(found, (_, start) => start + text),
    );
  };
  // The threshold is the last number that an expression compares with.
  const comparison = String.raw`.* [<>] )[\d.]+(?: \* \d+)?`;
  for (const [name, alert] of Object.entries(alerts)) {
    const rule = `alert: Etcdlike${name}\\n`;
    if ("threshold" in alert) {
      change(rulesPath, `(${rule}${comparison}`, alert.threshold);
      change(`charts/etcdlike/runbooks/Etcdlike${name}.md`, `(\`\`\`promql\\n${comparison}`, alert.threshold);
    }
    // The archive chart has its own form of each alert on archives.
    if ("threshold" in alert && name.startsWith("Archive")) {
      change(`${archiveChart}/files/rules.yaml`, `(alert: Etcd${name}\\n${comparison}`, alert.threshold);
      change(`${archiveChart}/runbooks/Etcd${name}.md`, `(\`\`\`promql\\n${comparison}`, alert.threshold);
    }
    // The explanation is the last sentence of the description.
    if ("explanation" in alert)
      change(rulesPath, String.raw`(${rule}[^]*?description: ".*\. )[^"]+`, alert.explanation);
  }
  return [...files].map(([path, text]) => [path, { text, undescribed: [] }]);
}
