// package.json is the source of the project's version. This file lists the places that repeat it, and
// `npm version X.Y.Z --no-git-tag-version` rewrites them through write-version.ts.
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const checkout = join(import.meta.dirname, "..", "..");

/** Every release so far. Each release adds its row, which forces the next change to raise the version. */
export const releases: readonly { readonly commit: string; readonly version: string }[] = [
  { commit: "82b1ff0", version: "0.1.0" },
  { commit: "2a818f9", version: "0.1.0" },
  { commit: "1b8264f", version: "0.2.0" },
  { commit: "57e4b25", version: "0.3.0" },
  { commit: "0d34d0be", version: "0.4.0" },
  { commit: "5515977b", version: "0.5.0" },
  { commit: "91226d52", version: "0.6.0" },
];

/** Each pattern matches every copy of the version in its file. The CRDs are generated from the operator's copy. */
export const versionPlaces: readonly { readonly file: string; readonly pattern: RegExp }[] = [
  { file: "node/lib/version.ts", pattern: /(?<=buildVersion = ")[^"]+/g },
  { file: "operator/api/cluster-spec.ts", pattern: /(?<=defaultVersion = ")[^"]+/g },
  ...["etcdlike", "etcdlike-cluster", "etcdlike-archive"].flatMap((chart) => [
    { file: `charts/${chart}/Chart.yaml`, pattern: /(?<=^version: )\S+/gm },
    { file: `charts/${chart}/Chart.yaml`, pattern: /(?<=^appVersion: ")[^"]+/gm },
  ]),
  { file: "docs/kubernetes/cluster-chart.md", pattern: /(?<=^ +version: )\S+/gm },
  { file: "docs/kubernetes/quickstart.md", pattern: /(?<=REGISTRY\/etcdlike(?:-operator)?:)\S+/g },
  { file: "docs/guides/kube-apiserver.md", pattern: /(?<=[: ]3\.\d+\.\d+-|build_info\{version=")[\d.]+/g },
  { file: "docs/hosts/ansible.md", pattern: /(?<=\/etcdlike-)[\d.]+/g },
  { file: "docs/hosts/install.md", pattern: /(?<=etcdlike_)[\d.]+(?=_)/g },
];

export function packageVersion(): string {
  return (JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as { version: string }).version;
}
