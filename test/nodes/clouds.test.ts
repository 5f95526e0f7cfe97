// Follows the examples for AKS and GKE with Azurite and fake-gcs-server, with workload identity and with a Secret. The
// cluster is backed up on a schedule and archived, loses its namespace, and comes back by its manifest.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Snapshot } from "../../operator/model/snapshot-objects.ts";
import { example } from "../docs/examples.ts";
import { type Clouds, startClouds } from "../tools/clouds.ts";
import { gatewayOf } from "./addresses.ts";
import { list } from "./api.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { startIdentityWebhook } from "./identity-webhook.ts";
import { createNamespaces, grantAllNamespaces, installOperator } from "./install.ts";
import { type Manifest, parseManifests } from "./manual.ts";
import { namespace } from "./namespaces.ts";
import { installPlugin, plugin } from "./plugin-user.ts";

const target = new ClusterUnderTest(namespace, "example");
const serviceAccountName = "etcdlike-backups";
let clouds: Clouds;
let stopWebhook: () => Promise<void>;

before(async () => {
  const host = gatewayOf("ipv4");
  await installOperator([], `--set=snapshotServiceAccounts={${serviceAccountName}}`);
  await grantAllNamespaces();
  await installPlugin();
  clouds = await startClouds({ host, subject: `system:serviceaccount:${namespace}:${serviceAccountName}` });
  stopWebhook = await startIdentityWebhook(namespace, host, clouds);
});
after(async () => {
  await stopWebhook?.();
  await clouds?.stop();
});

interface SetUp {
  readonly file: string;
  readonly prefix: string;
  /** The fields that replace the example's serviceAccountName. */
  readonly access: object;
  /** If true, the cluster comes back from its newest snapshot instead of its archive. */
  readonly isFromSnapshot?: boolean;
  /** If set, the plugin can reach the archive with these flags. */
  readonly pluginFlags?: readonly string[];
  names(): Promise<readonly string[]>;
}

const behindProxy = () => ({ proxyUrl: clouds.proxyUrl, caSecretRef: { name: "ca" } });
const credentialsSecretRef = { name: "keys" };

function onAzure(prefix: string) {
  async function names(): Promise<readonly string[]> {
    const found: string[] = [];
    for await (const { name } of clouds.azurite.client.listBlobsFlat({ prefix })) found.push(name);
    return found;
  }
  return { file: "aks.yaml", prefix, names };
}

const onGoogle = (prefix: string) => ({ file: "gke.yaml", prefix, names: () => clouds.gcs.names(prefix) });

const setUps: Readonly<Record<string, () => SetUp>> = {
  "Azure Blob Storage with workload identity": () => ({
    ...onAzure("identity"),
    access: { serviceAccountName, ...behindProxy() },
  }),
  "Google Cloud Storage with workload identity": () => ({
    ...onGoogle("identity"),
    access: { serviceAccountName, ...behindProxy() },
  }),
  "Azure Blob Storage with an account key": () => ({
    ...onAzure("secret"),
    access: { credentialsSecretRef, endpoint: clouds.azurite.endpoint },
    isFromSnapshot: true,
    pluginFlags: [],
  }),
  "Google Cloud Storage with a service account's key": () => ({
    ...onGoogle("secret"),
    access: { credentialsSecretRef, ...behindProxy() },
    isFromSnapshot: true,
    pluginFlags: [`--gcs-endpoint=${clouds.gcs.endpoint}`],
  }),
};

/** Returns the example with this set-up's storage, and with a snapshot every minute of which one is kept. */
function manifestsFor({ file, prefix, access }: SetUp): readonly Manifest[] {
  const text = example(file).replace("30 3 * * *", "* * * * *").replace("keepLast: 14", "keepLast: 1");
  return JSON.parse(JSON.stringify(parseManifests(text, namespace)), (key, value) =>
    key === "azure" || key === "gcs" ? { ...value, serviceAccountName: undefined, prefix, ...access } : value,
  );
}

/** Restores the newest snapshot, as a cluster without an archive does. */
function withoutArchive(manifests: readonly Manifest[]): readonly Manifest[] {
  const text = JSON.stringify(manifests).replace('"archive":', '"latest":');
  return JSON.parse(text, (key, value) => (key === "backup" ? undefined : value));
}

async function sync(manifests: readonly Manifest[]): Promise<void> {
  await target.applySecret("ca", { "ca.crt": readFileSync(clouds.ca.caFile, "utf8") });
  await target.applySecret("keys", {
    AZURE_STORAGE_KEY: clouds.azurite.key,
    "credentials.json": clouds.serviceAccountKey,
  });
  await applyObjects(...manifests);
  await target.ready();
}

async function loseNamespace(): Promise<void> {
  await kubectl("delete", "namespace", namespace);
  await createNamespaces();
}

const untilArchived = (sinceMs: number) =>
  target.until("the archive has the last write", async () => {
    const { archivedUntil = "" } = (await target.cluster()).status?.archive ?? {};
    return Date.parse(archivedUntil) > sinceMs + 1_000;
  });

async function assertNoCredentialIsShown(): Promise<void> {
  const shown =
    (await target.kubectl("get", "etcdlike,events", "-o=json")) +
    (await target.kubectl("logs", "--selector=etcdlike.io/task=archive", "--tail=-1"));
  for (const secret of [...clouds.tokens, clouds.azurite.key, "PRIVATE KEY"])
    assert.ok(!shown.includes(secret));
}

for (const [name, setUpOf] of Object.entries(setUps)) {
  test(`a cluster that is backed up to ${name} comes back with every key`, async (t) => {
    t.after(loseNamespace);
    const setUp = setUpOf();
    const manifests = manifestsFor(setUp);
    await sync(manifests);
    assert.equal((await target.pods()).length, 3);
    const keys = ["a", "b", "c"];
    for (const key of keys) await target.put(key);
    await target.until(
      "the schedule has verified a snapshot with the keys, and deleted those before it",
      async () => {
        const snapshots = await list<Snapshot>(namespace, "els");
        const kept = snapshots.filter(({ status }) => status?.artifact !== undefined);
        const files = (await setUp.names()).filter(
          (file) => file.includes("/nightly-") && file.endsWith(".db"),
        );
        return (
          kept.every(({ status }) => status?.totalKeys === keys.length) &&
          kept.length === 1 &&
          files.length === 1
        );
      },
    );
    await target.waitFor("elc/example", "ArchiveReady");
    const [bucket] =
      /^azure:\/\/\w+\/\w+|^gs:\/\/[\w-]+/.exec((await target.cluster()).status?.archive?.uri ?? "") ?? [];
    if (setUp.pluginFlags === undefined) {
      const check = ["etcdlike", "storage", "check", `${bucket}/check`];
      assert.match(
        await target.kubectl("exec", "deployment/example-archiver", "--", ...check),
        / 0 failed$/m,
      );
    } else {
      await untilArchived(Date.now());
      assert.match(await plugin("archive log example --prefix=c", setUp.pluginFlags), /PUT/i);
    }
    if (setUp.isFromSnapshot !== true) {
      await target.kubectl("delete", "etcdlikesnapshotschedule", "nightly");
      keys.push("only-in-the-archive");
      await target.put("only-in-the-archive");
      await untilArchived(Date.now());
    }
    await assertNoCredentialIsShown();

    await loseNamespace();
    await sync(setUp.isFromSnapshot ? withoutArchive(manifests) : manifests);
    assert.deepEqual(await target.keys(), keys);
    assert.match((await target.cluster()).status?.restoredFrom ?? "", /^(azure|gs):\/\//);
    const members = JSON.stringify(await target.pods());
    assert.doesNotMatch(members, /AZURE_|GOOGLE_|etcdlike-backups/, "no member keeps access to the backups");
  });
}
