// Replacing Bitnami's chart with the cluster chart after a migration, by the commands of the documentation, with Helm 3,
// Helm 4 and Argo CD's engine. No operator runs: each test writes the status that a migration leaves.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { parse, stringify } from "yaml";
import type { Cluster } from "../../operator/model/objects.ts";
import { example } from "../docs/examples.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";
import { apply, type Cli, cliOf, helmFor, installCrds, kubectlFor } from "./support/kubectl.ts";

type HelmTool = "helm" | "helm-3";

const root = join(import.meta.dirname, "..", "..");
const chart = join(root, "charts", "etcdlike-cluster");
const oldChart = join(import.meta.dirname, "charts", "old-etcd");
const notAdopted = /EtcdLikeCluster shop-etcd is not part of this release yet/;

/** The values of the old release, with the two that the migration's first step adds. */
const values = {
  replicaCount: 3,
  autoCompactionRetention: "1h",
  persistence: { size: "10Gi" },
  service: { type: "NodePort" },
  podAnnotations: { note: "it's $HOME" },
  updateStrategy: { type: "OnDelete" },
  preUpgradeJob: { enabled: false },
  commonAnnotations: { "helm.sh/resource-policy": "keep" },
};

let plane: ControlPlane;
let kubectl: Cli;

before(async () => {
  plane = await startControlPlane();
  kubectl = await kubectlFor(plane.adminKubeconfig);
  await installCrds(kubectl);
});
after(() => plane.stop());

/** Returns the code blocks in this language from one section of a page. */
function blocksOf(page: string, { heading, language }: { heading: string; language: string }): string[] {
  const text = readFileSync(join(root, "docs", "kubernetes", page), "utf8");
  const section = text.split(/^## /m).find((one) => one.startsWith(heading)) ?? "";
  const blocks = [...section.matchAll(new RegExp(`^ *\`\`\`${language}\\n(.*?)^ *\`\`\`$`, "gms"))];
  assert.notEqual(blocks.length, 0, `${page} has no ${language} block under ${heading}`);
  return blocks.map(([, block = ""]) => block);
}

/** The Helm release "shop" in a dedicated namespace. */
class Shop {
  readonly namespace: string;
  readonly #dir = mkdtempSync(join(plane.dir, "shop-"));

  constructor(namespace: string) {
    this.namespace = namespace;
  }

  kubectl(...args: string[]): Promise<string> {
    return kubectl(`--namespace=${this.namespace}`, ...args);
  }

  async helm(tool: HelmTool, args: readonly string[], given: object = values): Promise<string> {
    const file = join(this.#dir, "given.yaml");
    writeFileSync(file, stringify(given));
    const helm = await helmFor(plane.adminKubeconfig, plane.dir, tool);
    return helm(...args, `--namespace=${this.namespace}`, `--values=${file}`);
  }

  /** Runs commands that are written for the namespace shop. */
  async shell(tool: HelmTool, commands: string): Promise<string> {
    const path = [await kubernetesTool(tool), await kubernetesTool("kubectl")].map((one) => dirname(one));
    const start = `cd ${this.#dir}; export HOME=$PWD PATH=${path.join(":")}:$PATH`;
    const script = commands.replaceAll("--namespace shop", `--namespace ${this.namespace}`);
    return cliOf("sh", plane.adminKubeconfig)("-ec", `${start}\n${script.replaceAll("CHART", chart)}`);
  }

  async begin(tool: HelmTool, phase = "Completed", more: object = {}): Promise<void> {
    await this.helm(tool, ["install", "shop", oldChart, "--create-namespace"]);
    await this.migrate(phase, more);
  }

  /** Creates the cluster from migration.md as a user would, and sets its status to the given migration phase. */
  async migrate(phase: string, more: object = {}): Promise<void> {
    const { metadata, spec, ...type } = parse(example("takeover.yaml")) as Cluster;
    const object = {
      ...type,
      metadata: { ...metadata, namespace: this.namespace },
      spec: { ...spec, ...more },
    };
    const { code, stderr } = await apply(kubectl, object);
    assert.equal(code, 0, stderr);
    await this.patch({ spec: { bootstrap: { migrateFrom: { goal: "Complete" } } } });
    await this.reach(phase);
  }

  async reach(phase: string): Promise<void> {
    const since = "2026-01-01T00:00:00Z";
    const ready = { type: "Ready", status: "True", reason: "Test", message: "", lastTransitionTime: since };
    const status = { clusterId: "abc", migration: { phase, since }, conditions: [ready] };
    await this.patch({ status }, "--subresource=status");
  }

  async patch(patch: object, ...flags: string[]): Promise<void> {
    await this.kubectl(
      "patch",
      "elc/shop-etcd",
      "--type=merge",
      `--patch=${JSON.stringify(patch)}`,
      ...flags,
    );
  }

  async cluster(): Promise<Cluster> {
    return JSON.parse(await this.kubectl("get", "elc/shop-etcd", "-o", "json")) as Cluster;
  }

  /** Returns the password, the key and the Service's addresses, which applications depend on. */
  connection(): Promise<string> {
    const fields = "jsonpath={.items[*].data} {.items[*].spec.clusterIP} {.items[*].spec.ports}";
    return this.kubectl(
      "get",
      "secret/shop-etcd",
      "secret/shop-etcd-jwt-token",
      "svc/shop-etcd",
      "-o",
      fields,
    );
  }

  /** Expects Helm to ask for the kubectl commands, and runs them. */
  async runRequestedCommands(attempt: Promise<string>): Promise<void> {
    const message = await attempt.then(
      () => "Helm succeeded",
      (error: Error) => error.message,
    );
    assert.match(message, notAdopted);
    await this.shell("helm", message.match(/^kubectl .*/gm)?.join("\n") ?? "false");
  }
}

const upgrade = ["upgrade", "shop", chart];

for (const [mode, namespace, first, tool] of [
  ["Helm 3", "three", "helm-3", "helm-3"],
  ["Helm 4 with client-side apply", "client", "helm-3", "helm"],
  ["Helm 4 with server-side apply", "server", "helm", "helm"],
] as const) {
  test(`${mode}: the documented adoption steps apply the chart's values to the migrated cluster, and so do later upgrades`, async () => {
    const shop = new Shop(namespace);
    await shop.begin(first, "Completed", { healing: { maxReplacementsPerHour: 5 } });
    const connection = await shop.connection();
    await assert.rejects(shop.helm(tool, [...upgrade, "--take-ownership"]), notAdopted);

    const steps = blocksOf("cluster-chart.md", { heading: "Replace Bitnami's chart", language: "sh" });
    assert.match(await shop.shell(tool, steps.join("")), notAdopted);
    const { spec } = await shop.cluster();
    assert.deepEqual(
      [
        spec.options.autoCompaction?.retention,
        spec.storage.size,
        spec.template.annotations,
        spec.auth?.enabled,
      ],
      ["1h", "10Gi", values.podAnnotations, true],
    );
    assert.equal(spec.healing.maxReplacementsPerHour, 5);
    assert.equal(await shop.connection(), connection);
    await shop.kubectl("get", "statefulset/shop-etcd");

    await shop.helm(tool, upgrade, { ...values, replicaCount: 5, autoCompactionRetention: "" });
    const { spec: later } = await shop.cluster();
    assert.deepEqual([later.replicas, later.options, later.healing], [5, {}, spec.healing]);
    assert.equal(await shop.connection(), connection);
  });
}

test("the chart applies the latest values when they change between failed attempts to adopt the cluster", async () => {
  const shop = new Shop("changed");
  const attempt = (retention: string, ...flags: string[]) =>
    shop.helm("helm-3", [...upgrade, ...flags], { ...values, autoCompactionRetention: retention });
  await shop.begin("helm-3");
  await shop.runRequestedCommands(attempt("1h"));
  await shop.runRequestedCommands(attempt("2h"));
  // The API server rejects a change of a Secret's type, so this upgrade leaves a failed revision.
  const renderer = join(plane.dir, "break-secrets");
  writeFileSync(renderer, "#!/bin/sh\nsed 's/^kind: Secret$/&\\ntype: other/'\n", { mode: 0o755 });
  await assert.rejects(attempt("2h", `--post-renderer=${renderer}`), /immutable/);
  await shop.runRequestedCommands(attempt("3h"));
  await attempt("3h");
  assert.equal((await shop.cluster()).spec.options.autoCompaction?.retention, "3h");

  await shop.shell("helm-3", "helm uninstall shop --namespace shop");
  await shop.runRequestedCommands(attempt("4h", "--install"));
  await attempt("4h", "--install");
  await attempt("5h");
  assert.equal((await shop.cluster()).spec.options.autoCompaction?.retention, "5h");
});

test("the chart rejects adoption while a migration is in progress, and rejects values that would disrupt the cluster", async () => {
  const shop = new Shop("harmful");
  const problemsOf = async (given: object) => {
    const message = await shop.helm("helm", upgrade, given).catch((error: Error) => error.message);
    assert.doesNotMatch(message, /kubectl|another password/);
    return message.match(/^- .*/gm);
  };
  await shop.begin("helm", "Paused", { storage: { storageClassName: "fast" } });
  await assert.rejects(shop.helm("helm", upgrade), /is in phase Paused: wait until it is Completed/);
  await shop.reach("Completed");

  assert.deepEqual(
    await problemsOf({
      auth: { rbac: { create: false }, client: { secureTransport: true } },
      persistence: { storageClass: "slow" },
      service: { port: 12_379 },
    }),
    [
      "- auth.rbac.create is true in the cluster, and false in the values",
      "- replicaCount is 3 in the cluster, and 1 in the values",
      "- persistence.storageClass is fast in the cluster, and slow in the values",
      "- the client TLS mode (auth.client) is None in the cluster, and Server in the values",
      "- the type of Service shop-etcd is NodePort in the cluster, and ClusterIP in the values",
      "- the port of Service shop-etcd is 2379 in the cluster, and 12379 in the values",
    ],
  );
  const password =
    "- root's password would change: set auth.rbac.rootPassword or auth.rbac.existingSecret to the current password";
  const key =
    "- the JWT key would change: set auth.token.privateKey.existingSecret to a Secret with the current key";
  assert.deepEqual(await problemsOf({ ...values, auth: { rbac: { rootPassword: "another password" } } }), [
    password,
  ]);

  const aliases = (await shop.cluster()).spec.services.aliases ?? [];
  await shop.patch({ spec: { services: { aliases: [...aliases, { name: "legacy" }] } } });
  await shop.kubectl("delete", "secret", "shop-etcd", "shop-etcd-jwt-token");
  assert.deepEqual(await problemsOf(values), [
    "- Service legacy would be deleted: list all aliases in spec.services.aliases",
    ...[password, key],
  ]);
});

test("the chart's default does not turn authentication on in a cluster that has none", async () => {
  const shop = new Shop("open");
  await shop.begin("helm", "Completed");
  await shop.patch({ spec: { auth: null, bootstrap: { migrateFrom: { credentialsSecretRef: null } } } });
  await assert.rejects(shop.helm("helm", upgrade), /auth.rbac.create is false in the cluster, and true in/);
  const open = { ...values, auth: { rbac: { create: false } } };
  await shop.runRequestedCommands(shop.helm("helm", upgrade, open));
  await shop.helm("helm", upgrade, open);
  assert.equal((await shop.cluster()).spec.auth?.enabled, false);
});

test("after the source's Secrets are deleted, the chart checks the password and JWT key against the copied Secrets", async () => {
  const shop = new Shop("copies");
  const attempt = (auth: object) => shop.helm("helm", upgrade, { ...values, auth });
  const createSecret = (name: string, entry: string) =>
    shop.kubectl("create", "secret", "generic", name, `--from-literal=${entry}`);
  await shop.begin("helm");
  await createSecret("shop-etcd-root-copy", "password=the old password");
  await createSecret("shop-etcd-jwt-copy", "jwt-token.pem=the old key");
  await createSecret("other-key", "jwt-token.pem=another key");
  await createSecret("same-key", "jwt-token.pem=the old key");
  const secretCopies = [{ name: "shop-etcd-root-copy" }, { name: "shop-etcd-jwt-copy" }];
  await shop.patch({ status: { secretCopies } }, "--subresource=status");
  await shop.patch({ spec: { bootstrap: null } });
  await shop.kubectl("delete", "secret", "shop-etcd", "shop-etcd-jwt-token");

  const auth = (rootPassword: string, existingSecret: string) => ({
    rbac: { rootPassword },
    token: { privateKey: { existingSecret } },
  });
  await assert.rejects(attempt({ rbac: { create: false } }), /auth.rbac.create is true in the cluster/);
  await assert.rejects(
    attempt(auth("another password", "other-key")),
    /password would change.*key would change/s,
  );
  await shop.runRequestedCommands(attempt(auth("the old password", "same-key")));
  await attempt(auth("the old password", "same-key"));
});

test("an Argo CD sync prunes nothing during a migration, and applies the chart's values afterwards", async () => {
  const shop = new Shop("argo");
  const argo = cliOf(await toolPath("gitops-sync"), plane.adminKubeconfig);
  const sync = async (source: string, given: object) => {
    const served = "--api-versions=etcdlike.io/v1alpha1/EtcdLikeCluster";
    const manifests = await shop.helm("helm-3", ["template", "shop", source, served], given);
    // The engine prunes across namespaces, so the application's name differs from the other tests' releases.
    const { stdout, stderr } = await argo.withInput(manifests, plane.adminKubeconfig, "argo", shop.namespace);
    return `${stdout}${stderr}`;
  };
  await kubectl("create", "namespace", shop.namespace);
  await sync(oldChart, values);
  await shop.migrate("Paused");
  const connection = await shop.connection();
  const heading = "Replace Bitnami's chart";
  await shop.shell("helm", blocksOf("gitops.md", { heading, language: "sh" }).join(""));
  const [added = ""] = blocksOf("gitops.md", { heading, language: "yaml" });
  const given = { ...values, ...(parse(added) as object) };

  assert.match(await sync(chart, given), /is invalid.*spec.bootstrap/);
  await shop.kubectl("get", "statefulset/shop-etcd");
  assert.equal(await shop.connection(), connection);

  await shop.reach("Completed");
  // The operator adds this annotation when it adopts a Service.
  await shop.kubectl("annotate", "svc/shop-etcd", "argocd.argoproj.io/sync-options=Prune=false,Delete=false");
  assert.match(await sync(chart, given), /^StatefulSet shop-etcd: pruned$/m);
  const { spec } = await shop.cluster();
  assert.deepEqual(
    [spec.bootstrap, spec.options.autoCompaction?.retention, spec.auth?.credentialsSecretRef?.name],
    [undefined, "1h", "shop-etcd"],
  );
  assert.equal(await shop.connection(), connection);
});
