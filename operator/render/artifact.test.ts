// User input reaches a Pod as literal text, and a Pod gets only the required keys of a Secret that the user names.
import assert from "node:assert/strict";
import { test } from "node:test";
import { accessTo, identityLabelsOf, serviceAccountError } from "./artifact.ts";

const reference = "$(AWS_SECRET_ACCESS_KEY)";
const s3 = {
  bucket: "abc",
  key: `k/${reference}`,
  region: reference,
  endpoint: `http://${reference}`,
  forcePathStyle: false,
  credentialsSecretRef: { name: "keys" },
  caSecretRef: { name: "authority" },
};

test("does not expand variable references in keys, regions and endpoints", () => {
  const { args } = accessTo({ s3 }, { isReadOnly: true });
  // Expands references as Kubernetes does: $$ becomes $, and the text after it is literal.
  const expanded = args.map((arg) =>
    arg.replaceAll(/\$\$|\$\(([A-Z_]+)\)/g, (found) => (found === "$$" ? "$" : "secret")),
  );
  assert.deepEqual(expanded, [
    `s3://abc/k/${reference}`,
    `--s3-region=${reference}`,
    `--s3-endpoint=http://${reference}`,
  ]);
});

test("S3 access can use a ServiceAccount instead of a Secret, but only if the operator's settings allow that ServiceAccount", () => {
  const { credentialsSecretRef: _, ...server } = s3;
  const source = { s3: { ...server, serviceAccountName: "backup" } };
  const { env, identity } = accessTo(source, { isReadOnly: true });
  assert.ok(!JSON.stringify(env).includes("secretKeyRef"));
  assert.deepEqual(identity, { serviceAccountName: "backup" });
  const settings = { operator: "system/operator", memberImageRepository: "etcdlike" };
  assert.match(serviceAccountError(source, settings) ?? "", /ServiceAccount backup/);
  assert.equal(serviceAccountError(source, { ...settings, snapshotServiceAccounts: ["backup"] }), undefined);
  assert.equal(serviceAccountError({ s3 }, settings), undefined);
});

test("mounts only ca.crt of the CA's Secret", () => {
  const { volumes } = accessTo({ s3 }, { isReadOnly: true });
  const items = [{ key: "ca.crt", path: "ca.crt" }];
  assert.deepEqual(volumes, [{ name: "s3-ca", secret: { secretName: "authority", items } }]);
});

test("passes server-side encryption and the proxy as literal environment variables, and only when they are set", () => {
  const more = {
    serverSideEncryption: { algorithm: "aws:kms", kmsKeyId: reference },
    proxyUrl: "http://proxy:3128",
  } as const;
  const plain = accessTo({ s3 }, { isReadOnly: false }).env.map(({ name }) => name);
  const { env } = accessTo({ s3: { ...s3, ...more } }, { isReadOnly: false });
  assert.deepEqual(
    env.filter(({ name }) => !plain.includes(name)),
    [
      { name: "ETCDLIKE_S3_SSE", value: "aws:kms" },
      { name: "ETCDLIKE_S3_SSE_KMS_KEY_ID", value: `$${reference}` },
      { name: "HTTPS_PROXY", value: "http://proxy:3128" },
      { name: "HTTP_PROXY", value: "http://proxy:3128" },
    ],
  );
});

const azure = { account: "account", container: "backups", key: "a.db" };
const gcs = { bucket: "backups", key: "a.db", endpoint: `https://${reference}` };
const credentialsSecretRef = { name: "keys" };

test("Azure gets only its own keys of the Secret, and Google Cloud Storage only its file", () => {
  const onAzure = accessTo({ azure: { ...azure, credentialsSecretRef } }, { isReadOnly: true });
  assert.deepEqual([onAzure.args, onAzure.volumes], [["azure://account/backups/a.db"], []]);
  for (const { name, valueFrom } of onAzure.env) {
    assert.match(name, /^AZURE_/);
    assert.deepEqual(valueFrom, { secretKeyRef: { name: "keys", key: name, optional: true } });
  }
  const { args, env, volumes, mounts } = accessTo(
    { gcs: { ...gcs, credentialsSecretRef } },
    { isReadOnly: true },
  );
  assert.deepEqual(args, ["gs://backups/a.db", `--gcs-endpoint=https://$${reference}`]);
  assert.deepEqual(env, [
    { name: "GOOGLE_APPLICATION_CREDENTIALS", value: `${mounts[0]?.mountPath}/credentials.json` },
  ]);
  assert.deepEqual(
    volumes.map(({ secret }) => secret),
    [{ secretName: "keys", items: [{ key: "credentials.json", path: "credentials.json" }] }],
  );
});

test("the allowlist of ServiceAccounts covers every cloud, and only Azure's identity needs a label", () => {
  const settings = { operator: "system/operator", memberImageRepository: "etcdlike" };
  const identity = { serviceAccountName: "backup" };
  const sources = [{ azure: { ...azure, ...identity } }, { gcs: { ...gcs, ...identity } }];
  for (const source of sources)
    assert.match(serviceAccountError(source, settings) ?? "", /ServiceAccount backup/);
  assert.deepEqual(
    [...sources, { azure: { ...azure, credentialsSecretRef } }].map((source) => identityLabelsOf(source)),
    [{ "azure.workload.identity/use": "true" }, {}, {}],
  );
});
