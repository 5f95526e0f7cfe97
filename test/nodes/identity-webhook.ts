// Imitates what the clouds add to Pods for workload identity, in one namespace. Like Azure's webhook, it gives a token
// only to a Pod with Azure's label, and not to the containers that the Pod's annotation excludes. On GKE, the name of
// the metadata server leads to a server on the node; here a variable names it instead.
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import type { V1Container, V1Pod } from "@kubernetes/client-node";
import type { Clouds } from "../tools/clouds.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";

const tokenDir = "/var/run/secrets/azure/tokens";
const azureVariables = {
  AZURE_CLIENT_ID: "client",
  AZURE_TENANT_ID: "tenant",
  AZURE_FEDERATED_TOKEN_FILE: `${tokenDir}/token`,
  AZURE_AUTHORITY_HOST: "https://login.microsoftonline.com/",
};

/** Listens on `host`. Returns a function that removes the webhook. */
export async function startIdentityWebhook(
  namespace: string,
  host: string,
  clouds: Clouds,
): Promise<() => Promise<void>> {
  const { certFile, keyFile } = await clouds.ca.issue({ name: "webhook", hosts: [host] });
  const server = createServer(
    { cert: readFileSync(certFile), key: readFileSync(keyFile) },
    async (incoming, outgoing) => {
      const { request, ...review } = (await json(incoming)) as { request: { uid: string; object: V1Pod } };
      const value = specWithIdentity(request.object, clouds.metadataHost);
      const patch = Buffer.from(JSON.stringify([{ op: "replace", path: "/spec", value }])).toString("base64");
      const response = { uid: request.uid, allowed: true, patchType: "JSONPatch", patch };
      outgoing
        .writeHead(200, { "content-type": "application/json" })
        .end(JSON.stringify({ ...review, response }));
    },
  );
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  const name = `identity.${namespace}.example.com`;
  await applyObjects({
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "MutatingWebhookConfiguration",
    metadata: { name },
    webhooks: [
      {
        name,
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
        timeoutSeconds: 30,
        namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": namespace } },
        rules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] }],
        clientConfig: {
          url: `https://${host}:${(server.address() as AddressInfo).port}`,
          caBundle: readFileSync(clouds.ca.caFile, "base64"),
        },
      },
    ],
  });
  return async () => {
    await kubectl("delete", "mutatingwebhookconfiguration", name);
    server.close().closeAllConnections();
  };
}

function specWithIdentity({ metadata, spec }: V1Pod, metadataHost: string): V1Pod["spec"] {
  if (spec === undefined || spec.serviceAccountName === "default") return spec;
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  for (const container of containers) addVariables(container, { GCE_METADATA_HOST: metadataHost });
  if (metadata?.labels?.["azure.workload.identity/use"] !== "true") return spec;
  const skipped = metadata.annotations?.["azure.workload.identity/skip-containers"]?.split(";") ?? [];
  const serviceAccountToken = { path: "token", audience: "api://AzureADTokenExchange" };
  spec.volumes = [
    ...(spec.volumes ?? []),
    { name: "azure-token", projected: { sources: [{ serviceAccountToken }] } },
  ];
  for (const container of containers.filter(({ name }) => !skipped.includes(name))) {
    addVariables(container, azureVariables);
    container.volumeMounts = [
      ...(container.volumeMounts ?? []),
      { name: "azure-token", mountPath: tokenDir },
    ];
  }
  return spec;
}

function addVariables(container: V1Container, variables: Readonly<Record<string, string>>): void {
  container.env = [
    ...(container.env ?? []),
    ...Object.entries(variables).map(([name, value]) => ({ name, value })),
  ];
}
