// Finds the pre-upgrade hook of Bitnami's etcd chart, which removes every member that is not a Pod of its StatefulSet.
import { gunzipSync } from "node:zlib";
import { annotations } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { type KubeObject, kinds, resourcePath } from "../../kube/objects.ts";
import type { HookFact } from "../../model/observation.ts";
import { type Secret, textOf } from "../tls/secrets.ts";

const firstChartWithHook = 11;
const releaseBytesMax = 32 * 2 ** 20;

interface Hook {
  readonly name: string;
  readonly kind: string;
  readonly manifest: string;
  readonly events: readonly string[];
}

export async function upgradeHookOf(client: KubeClient, { metadata }: KubeObject): Promise<HookFact> {
  const { name: statefulSet, namespace, labels = {}, annotations: annotationSet = {} } = metadata;
  if (annotationSet[annotations.preUpgradeHook] === "disabled") return { kind: "Declared", statefulSet };
  const release = annotationSet["meta.helm.sh/release-name"] ?? "";
  const isLabelValue = /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/.test(release);
  // At the end of a Helm upgrade, there is a moment in which no revision has the status deployed.
  const query = { labelSelector: `name=${release},owner=helm,status!=superseded,status!=failed` };
  const list =
    isLabelValue &&
    (await client.request({ method: "GET", path: resourcePath(kinds.secret, { namespace }), query }));
  const records = (list as { readonly items?: readonly Secret[] }).items ?? [];
  const record = records.find((one) => one.metadata.labels?.["status"] === "deployed") ?? records[0];
  const found = record && memberRemovalJobsOf(record, statefulSet);
  if (found?.[0] !== undefined) return { kind: "InRelease", release, job: found[0] };
  const chart = labels["helm.sh/chart"] ?? "";
  const isAffected = found === undefined && Number(/^etcd-(\d+)\./.exec(chart)?.[1]) >= firstChartWithHook;
  return isAffected ? { kind: "InChart", chart } : { kind: "None", statefulSet };
}

/** Returns the hook Jobs that remove members, from a Helm release Secret (gzipped JSON); undefined if it is unreadable. */
function memberRemovalJobsOf(record: Secret, statefulSet: string): readonly string[] | undefined {
  try {
    const bytes = gunzipSync(Buffer.from(textOf(record, "release") ?? "", "base64"), {
      maxOutputLength: releaseBytesMax,
    });
    const { hooks } = JSON.parse(bytes.toString()) as { readonly hooks?: readonly Hook[] | null };
    return (hooks ?? [])
      .filter(({ kind, events }) => kind === "Job" && events.includes("pre-upgrade"))
      .filter(
        ({ name, manifest }) =>
          name === `${statefulSet}-pre-upgrade` || manifest.includes("etcd-pre-upgrade-job"),
      )
      .map(({ name }) => name);
  } catch {
    return undefined;
  }
}
