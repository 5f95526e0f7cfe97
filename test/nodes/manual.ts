// The manifests in the documentation, with this machine's object storage and images in place of the examples'.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { withExamples } from "../docs/examples.ts";
import { checkout } from "../release/version.ts";
import type { Minio } from "../tools/minio.ts";
import type { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects } from "./first-cluster.ts";
import { images } from "./images.ts";

export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec?: Readonly<Record<string, unknown>>;
}

/** Returns the manifests that a page below docs/kubernetes shows or links, in their order, all in `namespace`. */
export function manifestsOf(page: string, namespace: string, minio?: Minio): readonly Manifest[] {
  const text = withExamples(readFileSync(join(checkout, "docs", "kubernetes", page), "utf8"));
  return [...text.matchAll(/^```yaml\n([\s\S]*?)^```$/gm)].flatMap(([, yaml = ""]) =>
    parseManifests(yaml, namespace, minio),
  );
}

export function parseManifests(yaml: string, namespace: string, minio?: Minio): readonly Manifest[] {
  const text = yaml
    .replaceAll("https://minio.example:9000", minio?.endpoint ?? "")
    .replaceAll("bucket: backups", `bucket: ${minio?.bucket}`)
    .replaceAll("image: etcdlike\n", `image: ${images.member}\n`);
  return parseAllDocuments(text)
    .map((document) => document.toJS() as Manifest)
    .map((manifest) => ({ ...manifest, metadata: { ...manifest.metadata, namespace } }));
}

const successConditions: Readonly<Record<string, string>> = {
  EtcdLikeCluster: "Ready",
  EtcdLikeUser: "Ready",
  EtcdLikeRole: "Ready",
  EtcdLikeSnapshot: "Verified",
  EtcdLikeSnapshotSchedule: "Scheduled",
  EtcdLikeRestore: "Complete",
  EtcdLikeDefrag: "Complete",
  Deployment: "Available",
};

/** Applies the manifests in order, and waits for each object's success condition. */
export async function applyAndWait(target: ClusterUnderTest, manifests: readonly Manifest[]): Promise<void> {
  for (const manifest of manifests) {
    await applyObjects(manifest);
    // A PVC has no condition, and the object that uses it comes next.
    if (manifest.kind === "PersistentVolumeClaim") continue;
    const condition = successConditions[manifest.kind];
    assert.ok(condition, `what to wait for is known for a ${manifest.kind}`);
    await target.waitFor(`${manifest.kind}/${manifest.metadata.name}`, condition);
  }
}
