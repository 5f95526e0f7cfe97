// Performs the actions that only a migration needs.

import { must, never } from "../../../node/common/lib.ts";
import { annotations as annotationNames } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import { createIfAbsent } from "../../kube/requests.ts";
import { secondTime } from "../../lib/time.ts";
import type { Observation } from "../../model/observation.ts";
import { ownerOf } from "../../model/owner.ts";
import { copyNameOf } from "../../model/secret-copies.ts";
import { checkPodOf, sourceSnapshotOf } from "../../render/migration.ts";
import { aliasServiceOf } from "../../render/objects.ts";
import type { ActionOn } from "../base/action-table.ts";
import { create, done, type Outcome, patch, retryIfReplaced } from "../requests.ts";
import { writeCopy } from "./secret-copies.ts";

export async function actOnMigration(
  client: KubeClient,
  observation: Observation,
  action: ActionOn<"migration">,
): Promise<Outcome> {
  const { namespace } = observation.cluster.metadata;
  const { name } = action;
  switch (action.kind) {
    case "CopySecret": {
      const { cluster, outdatedCopies = [] } = observation;
      const copy = outdatedCopies.find(({ purpose }) => copyNameOf(cluster, purpose) === action.name);
      return writeCopy(client, cluster, must(copy, "a Secret that is copied was read"));
    }
    case "CreateCheckPod":
      return create(client, kinds.pod, namespace, checkPodOf(observation).pod);
    case "CreateSnapshot":
      await createIfAbsent(client, kinds.snapshot, namespace, sourceSnapshotOf(observation, name));
      return done;
    case "ScaleStatefulSet": {
      const path = resourcePath(kinds.statefulSet, { namespace, name, subresource: "scale" });
      return retryIfReplaced(
        patch(client, path, { metadata: { uid: action.uid }, spec: { replicas: action.replicas } }),
      );
    }
    case "TakeOverService":
      return retryIfReplaced(
        patch(client, resourcePath(kinds.service, { namespace, name }), takeOverPatchOf(observation, action)),
      );
    default:
      return never(action);
  }
}

/** Returns the merge patch that takes over a Service. It keeps the cluster IP, type, node port and other metadata. */
function takeOverPatchOf(
  observation: Observation,
  { name, uid }: { readonly name: string; readonly uid: string },
) {
  const { cluster, objects } = observation;
  const alias = cluster.spec.services.aliases?.find((one) => one.name === name);
  const wanted = aliasServiceOf(
    observation,
    must(alias, "a Service that is taken over is an alias", { name }),
  );
  const { selector, ports } = wanted.spec;
  const found = must(objects[`Service/${name}`], "a Service that is taken over was observed", {
    name,
  }).content;
  const before = Object.keys(found.spec?.selector ?? {});
  const { labels, annotations } = wanted.metadata;
  return {
    metadata: {
      uid,
      labels,
      // Helm and Argo CD would otherwise delete the Service together with the source's chart.
      annotations: {
        ...annotations,
        [annotationNames.writtenAt]: secondTime(observation.nowMs),
        "helm.sh/resource-policy": "keep",
        "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
      },
      ownerReferences: [ownerOf(cluster)],
    },
    spec: {
      selector: { ...Object.fromEntries(before.map((key) => [key, null])), ...selector },
      ports,
    },
  };
}
