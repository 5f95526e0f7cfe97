// One contract for all four stores: a directory, MinIO, Azurite and fake-gcs-server. The three servers also run behind a
// proxy that drops, delays and throttles.

import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, type TestContext, test } from "node:test";
import { utf8 } from "../../../node/lib/bytes.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { openStore, parseDir } from "../../../node/tools/object-store/location.ts";
import { partBytes } from "../../../node/tools/object-store/parts.ts";
import { type ArtifactStore, ColdStorageError } from "../../../node/tools/object-store/store.ts";
import { namesIn } from "../../../node/tools/object-store/testing/mock-server.ts";
import { checkStoreContract } from "../../../node/tools/object-store/testing/store-contract.ts";
import { type Azurite, startAzurite } from "../../tools/azurite.ts";
import { type FakeGcs, startFakeGcs } from "../../tools/fake-gcs-server.ts";
import { type Exchange, faults, type ProxyOptions, startFaultyProxy } from "../../tools/faulty-proxy.ts";
import { type Minio, startMinio } from "../../tools/minio.ts";
import { type Running, runCommand, startCommand } from "../support/command.ts";

let minio: Minio;
let azurite: Azurite;
let gcs: FakeGcs;

before(async () => {
  [minio, azurite, gcs] = await Promise.all([
    startMinio(),
    startAzurite({ isVersioned: true }),
    startFakeGcs(),
  ]);
  process.env["AWS_ACCESS_KEY_ID"] = minio.accessKey;
  process.env["AWS_SECRET_ACCESS_KEY"] = minio.secretKey;
  process.env["AZURE_STORAGE_KEY"] = azurite.key;
});
after(() => Promise.all([minio.stop(), azurite.stop(), gcs.stop()]));

interface Service {
  readonly uri: string;
  readonly endpoint: string;
  readonly flags: readonly string[];
  /** Lists all versions below a prefix, without the product's code. */
  versions(prefix: string): Promise<readonly unknown[]>;
}

const services = {
  s3: (): Service => ({
    uri: `s3://${minio.bucket}`,
    endpoint: minio.endpoint,
    flags: [`--s3-endpoint=${minio.endpoint}`, "--s3-path-style"],
    versions: (prefix) => minio.versions(prefix),
  }),
  azure: (): Service => ({
    uri: `azure://${azurite.account}/${azurite.container}`,
    endpoint: azurite.endpoint,
    flags: [`--azure-endpoint=${azurite.endpoint}`],
    async versions(prefix) {
      const found: unknown[] = [];
      for await (const blob of azurite.client.listBlobsFlat({ prefix, includeVersions: true }))
        found.push(blob.name);
      return found;
    },
  }),
  gcs: (): Service => ({
    uri: `gs://${gcs.bucket}`,
    endpoint: gcs.endpoint,
    flags: [`--gcs-endpoint=${gcs.endpoint}`],
    versions: (prefix) => gcs.names(prefix, { hasVersions: true }),
  }),
};

async function behindProxy(t: TestContext, service: Service, prefix: string, options: ProxyOptions = {}) {
  const { endpoint, injected } = await startFaultyProxy(t, service.endpoint, options);
  const s3 = { endpoint, region: "us-east-1", isPathStyle: true };
  const location = parseDir(`${service.uri}/${prefix}`, {
    s3,
    azureEndpoint: endpoint,
    gcsEndpoint: endpoint,
  });
  return { dir: await openStore(location), injected };
}

/** Unlike Google's service, fake-gcs-server appends a repeated part. gcs/bucket.test.ts covers the documented behavior. */
const isMiddleOfGcsUpload = ({ headers }: Exchange) => headers["content-range"]?.endsWith("/*") === true;

const sizeOf = async (file: ArtifactStore) => (await buffer(file.read())).length;

test("storage check passes in a directory, and leaves only the files that were there", async (t) => {
  const dir = scratchDir(t);
  writeFileSync(join(dir, "kept"), "");
  const { code, stdout } = await runCommand(["storage", "check", dir]);
  assert.match(stdout, /^10 passed, 0 failed$/m);
  assert.deepEqual([code, readdirSync(dir)], [0, ["kept"]]);
});

test("an interrupted storage check deletes its files", async (t) => {
  let check: Running | undefined;
  const rewritePath = (path: string) => {
    if (path.includes("&upload_id=")) {
      check?.child.kill("SIGINT");
      check = undefined;
    }
    return path;
  };
  const { endpoint } = await startFaultyProxy(t, gcs.endpoint, { rewritePath });
  check = startCommand(["storage", "check", `gs://${gcs.bucket}/interrupted`, `--gcs-endpoint=${endpoint}`]);
  const { code, stdout, stderr } = await check.finished;
  assert.doesNotMatch(stdout, /passed/);
  assert.match(stderr, /interrupted/);
  assert.deepEqual([code, await gcs.names("interrupted/")], [130, []]);
});

for (const [name, serviceOf] of Object.entries(services)) {
  test(`${name}: storage check passes, and leaves no version of its files`, async () => {
    const { uri, flags, versions } = serviceOf();
    const { code, stdout, stderr } = await runCommand(["storage", "check", `${uri}/check`, ...flags]);
    assert.match(stdout, /^10 passed, 0 failed$/m, stdout + stderr);
    assert.deepEqual([code, await versions("check/")], [0, []]);
  });

  test(`${name}: the contract holds behind a proxy that drops, delays and throttles`, async (t) => {
    const random = new SeededRandom(1);
    const { dir, injected } = await behindProxy(t, serviceOf(), "faulty", {
      faultOf(exchange) {
        const fault = exchange.failures < 2 ? faults[random.below(2 * faults.length)] : undefined;
        const isApplied = fault === "dropResponse" || fault === "failAfterwards";
        return isApplied && isMiddleOfGcsUpload(exchange) ? "dropRequest" : fault;
      },
    });
    await checkStoreContract(t, dir);
    assert.deepEqual(injected, new Set(faults));
  });

  for (const fault of ["dropResponse", "failAfterwards"] as const) {
    test(`${name}: after ${fault}, a retried create tells its own object from an equal one of another write`, async (t) => {
      const { dir } = await behindProxy(t, serviceOf(), fault, {
        faultOf: (exchange) =>
          exchange.failures === 0 && !isMiddleOfGcsUpload(exchange) ? fault : undefined,
      });
      // After a probe, the S3 store relies on the conditional write alone.
      assert.equal((await dir.extendedBy("probe").probe()).isExclusive, true);
      for (const bytes of [1, partBytes + 1]) {
        const file = dir.extendedBy(String(bytes));
        const content = [new Uint8Array(bytes)];
        assert.deepEqual(
          [await file.write(content), await file.write(content), await sizeOf(file)],
          [true, false, bytes],
        );
      }
    });
  }
}

test("storage check fails on a server that ignores the condition of a write", async (t) => {
  const rewritePath = (path: string) => path.replace("&ifGenerationMatch=0", "");
  const { endpoint } = await startFaultyProxy(t, gcs.endpoint, { rewritePath });
  const { code, stdout } = await runCommand([
    "storage",
    "check",
    `gs://${gcs.bucket}/bad`,
    `--gcs-endpoint=${endpoint}`,
  ]);
  assert.match(stdout, /^FAILED {2}a file cannot be overwritten/m);
  assert.match(stdout, /^ok +the test files can be deleted$/m);
  assert.equal(code, 1);
});

test("storage check reports a wrong key once, and does not print it", async () => {
  const { uri, flags } = services.azure();
  const env = { AZURE_STORAGE_KEY: btoa("hunter2") };
  const { code, stdout, stderr } = await runCommand(["storage", "check", uri, ...flags], { env });
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, /^Error: writing azure:\/\/.* failed: .*HTTP 403/);
  assert.ok(!stderr.includes(env.AZURE_STORAGE_KEY));
});

test("gcs: an upload that the server has stored with a repeated part fails, and leaves no file", async (t) => {
  const { dir } = await behindProxy(t, services.gcs(), "repeated", {
    faultOf: (exchange) =>
      exchange.failures === 0 && isMiddleOfGcsUpload(exchange) ? "dropResponse" : undefined,
  });
  await assert.rejects(
    dir.extendedBy("a").write([new Uint8Array(partBytes + 1)]),
    /has stored \d+ bytes instead of/,
  );
  assert.deepEqual(await namesIn(dir), []);
});

test("a listing of Azurite and fake-gcs-server follows their pages", async (t) => {
  // Unlike the account key, a shared access signature does not cover the page size.
  t.mock.property(process, "env", { AZURE_STORAGE_SAS_TOKEN: await azurite.sas("rwdl") });
  for (const service of [services.azure(), services.gcs()]) {
    let pages = 0;
    const rewritePath = (path: string) => {
      if (path.includes("prefix=")) pages++;
      return path.replace("maxresults=1000", "maxresults=2").replace("&fields=", "&maxResults=2&fields=");
    };
    const { dir } = await behindProxy(t, service, "paged", { rewritePath });
    const names = ["a", "b c", "d&e", "f/g", "h"];
    for (const name of names) await dir.extendedBy(name).write([]);
    assert.deepEqual([await namesIn(dir), pages], [names, 3]);
  }
});

test("azure: Microsoft's SDK reads what was written, a blob in the archive tier is reported, and one with a blob snapshot is removed", async (t) => {
  const { dir } = await behindProxy(t, services.azure(), "tiers");
  const blob = (name: string) => azurite.client.getBlockBlobClient(`tiers/${name}`);
  for (const name of ["cold ä+", "held"]) await dir.extendedBy(name).write([utf8(name)]);
  assert.equal(String(await blob("cold ä+").downloadToBuffer()), "cold ä+");
  await blob("cold ä+").setAccessTier("Archive");
  await assert.rejects(buffer(dir.extendedBy("cold ä+").read()), ColdStorageError);
  await blob("held").createSnapshot();
  await dir.extendedBy("held").remove();
  assert.deepEqual(await namesIn(dir), ["cold ä+"]);
});
