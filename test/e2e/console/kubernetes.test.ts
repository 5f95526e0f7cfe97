// The console on the data of a real kube-apiserver.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { parse } from "yaml";
import { startControlPlane } from "../../k8s/support/control-plane.ts";
import { kubernetesTool } from "../../tools/kubectl-helm.ts";
import { startMember } from "../../tools/member.ts";
import { api, button, card, goTo, openPage, screenshot, shows, startConsole, treeItem } from "./support.ts";

const password = "correct horse";
const manifests = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop, labels: { app: shop } }
spec:
  replicas: 20
  selector: { matchLabels: { app: shop } }
  strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 25% } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      automountServiceAccountToken: false
      securityContext: { runAsUser: 0, supplementalGroups: [1, 2] }
      volumes: [{ name: scratch, emptyDir: {} }, { name: login, secret: { secretName: login } }]
      containers:
        - name: shop
          image: shop:1.4
          env: [{ name: DEBUG, value: "no" }]
          resources: { limits: { cpu: 500m, memory: 1Gi } }
          readinessProbe: { httpGet: { port: http } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: login }, stringData: { password: ${password} } }
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: settings }, data: { a: "1\\n2" }, binaryData: { b: /w== } }
---
{ apiVersion: v1, kind: Service, metadata: { name: shop }, spec: { selector: { app: shop }, ports: [{ port: 80 }] } }
---
{ apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: shop }, spec: { minAvailable: 0, selector: {} } }
---
apiVersion: batch/v1
kind: Job
metadata: { name: report }
spec: { template: { spec: { restartPolicy: Never, containers: [{ name: report, image: report }] } } }
`;

test("Kubernetes objects are decoded as kube-apiserver returns them, and Secrets are masked", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const plane = await startControlPlane({
    withControllers: true,
    storage: { flags: [`--etcd-servers=${member.clientUrl}`] },
  });
  t.after(() => plane.stop());
  const program = await kubernetesTool("kubectl");
  const kubectl = (command: string, input = "") =>
    execFileSync(program, ["--kubeconfig", plane.adminKubeconfig, ...command.split(" ")], {
      input,
      maxBuffer: 1 << 28,
      stdio: "pipe",
    }).toString();
  kubectl("apply -f -", manifests);
  kubectl("wait deployment/shop --for=jsonpath={.status.replicas}=20 --timeout=120s");
  kubectl("set image deployment/shop shop=shop:1.5");
  const console = await startConsole(t, ["--endpoints", member.endpoint]);

  const resources = kubectl("api-resources --verbs=list -o name")
    .trim()
    .split("\n")
    .filter((name) => !/^events\.|^componentstatuses/.test(name));
  const served = new Map<string, { metadata: { resourceVersion?: string } }>();
  for (const object of JSON.parse(kubectl(`get ${resources.join()} -A -o json --show-managed-fields`)).items)
    served.set(object.metadata.uid, object);
  const kinds = new Set<string>();
  let compared = 0;
  for (let start: string | undefined = ""; start !== undefined;) {
    const { items, next }: { items: readonly string[]; next: string } = await api(console, "search", {
      pattern: "/registry/*",
      start,
    });
    start = next || undefined;
    for (const key of items) {
      const read = (format: "json" | "yaml", revision: number) =>
        api(console, "value", { key, revision, format, reveal: true });
      const object = served.get(JSON.parse((await read("json", 0))?.text ?? "{}").metadata?.uid);
      if (object === undefined) continue;
      const { resourceVersion, ...metadata } = object.metadata;
      const [json, yaml] = [
        await read("json", Number(resourceVersion)),
        await read("yaml", Number(resourceVersion)),
      ];
      const decoded = JSON.parse(json?.text ?? "");
      const { managedFields: _, ...shortMetadata } = decoded.metadata;
      assert.deepEqual(
        parse(yaml?.text ?? "", { version: "1.1" }),
        { ...decoded, metadata: shortMetadata },
        key,
      );
      assert.deepEqual(withoutEmpty(decoded), withoutEmpty({ ...object, metadata }), key);
      kinds.add(decoded.kind);
      compared++;
    }
  }
  t.diagnostic(`${compared} objects of ${kinds.size} kinds are equal`);
  assert.ok(
    compared > 200 &&
      ["Pod", "Deployment", "Secret", "ClusterRole", "Lease", "Event"].every((kind) => kinds.has(kind)),
    [...kinds].join(),
  );

  const page = await openPage(t, `${console.url}#/keys`);
  for (const name of ["deployments/", "shop"]) await treeItem(page, name).click();
  await shows(
    card(page, "Value"),
    /apps\/v1 Deployment\s+Copy key\s+Copy value\s+apiVersion: apps\/v1\nkind: Deployment[\s\S]*image: shop:1\.5[\s\S]*cpu: 500m/,
  );
  await screenshot(page, "kubernetes keys");
  await card(page, "Value").getByRole("link", { name: "History" }).click();
  await page.locator(".diff .added").first().waitFor();
  await screenshot(page, "kubernetes history");

  const key = "/registry/secrets/default/login";
  const secretData = new RegExp(`${password}|${btoa(password)}|63 6f 72 72`);
  for (const format of ["auto", "text", "json", "yaml", "hex"] as const)
    assert.doesNotMatch(
      JSON.stringify(await api(console, "value", { key, revision: 0, format, reveal: false })),
      secretData,
    );
  await assert.rejects(api(console, "download", { key, revision: 0, reveal: false }), /Reveal it first/);
  for (const name of ["keys", "history"]) {
    await goTo(page, `#/${name}?key=${key}`);
    await shows(page.locator("pre"), /password: \(masked\)/);
    assert.doesNotMatch(await page.content(), secretData);
    await button(page, "Reveal Secret").click();
    await shows(page.locator("pre"), new RegExp(`password: ${btoa(password)}`));
  }
  await goTo(page, "#/usage");
  await shows(card(page, "Largest prefixes"), /\/registry\/pods\//);
  await shows(card(page, "Busiest prefixes"), /\/registry\//);
  await screenshot(page, "kubernetes usage");
  await goTo(page, "#/leases");
  await shows(card(page, "Leases"), /\/registry\/events\//);
});

/** Protobuf cannot tell an empty list or a zero time from a missing one. */
function withoutEmpty(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(withoutEmpty);
  const fields = Object.entries(value).filter(
    ([, field]) => field !== null && !(Array.isArray(field) && field.length === 0),
  );
  return Object.fromEntries(fields.map(([name, field]) => [name, withoutEmpty(field)]));
}
