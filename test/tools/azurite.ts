// Runs Azurite, Microsoft's emulator of Azure Blob Storage, with one account and one container. Microsoft's SDK, which
// the product does not use, sets it up and judges what was stored. Both are installed into the tool cache.
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { startInBackground } from "./background.ts";
import { builtOnce } from "./lock.ts";

const versions = { azurite: "3.38.0", sdk: "12.35.0" };

/** The methods of the SDK's ContainerClient that tests use. */
export interface ContainerClient {
  create(): Promise<unknown>;
  generateSasUrl(options: { permissions: unknown; expiresOn: Date }): Promise<string>;
  listBlobsFlat(options: {
    prefix: string;
    includeVersions?: boolean;
  }): AsyncIterable<{ readonly name: string }>;
  getBlockBlobClient(name: string): {
    setAccessTier(tier: string): Promise<unknown>;
    createSnapshot(): Promise<unknown>;
    downloadToBuffer(): Promise<Buffer>;
  };
}

export interface Azurite {
  /** The URL of the account's Blob service, with the account in its path. */
  readonly endpoint: string;
  readonly account: string;
  readonly key: string;
  readonly container: string;
  readonly client: ContainerClient;
  /** Returns a shared access signature for the container. `permissions` are letters, such as "rwdl". */
  sas(permissions: string): Promise<string>;
  stop(): Promise<void>;
}

export interface AzuriteOptions {
  /** By default loopback. An IPv6 address must be in brackets. */
  readonly host?: string;
  readonly isVersioned?: boolean;
}

export async function startAzurite({
  host = "127.0.0.1",
  isVersioned,
}: AzuriteOptions = {}): Promise<Azurite> {
  const installed = await install();
  const directory = await mkdtemp(join(tmpdir(), "azurite-test-"));
  const account = "examplebackups";
  const container = "backups";
  const key = randomBytes(64).toString("base64");
  const port = await freePort();
  const args = [
    join(installed, "node_modules/azurite/dist/src/blob/main.js"),
    `--blobHost=${host.replace(/^\[|\]$/g, "")}`,
    `--blobPort=${port}`,
    `--location=${directory}`,
    "--disableTelemetry",
    "--disableProductStyleUrl",
    // This is for the SDK, which can be newer than Azurite.
    "--skipApiVersionCheck",
    ...(isVersioned ? [`--accountConfigAsJson=${account}:{"isBlobVersioningEnabled":true}`] : []),
  ];
  const server = startInBackground(process.execPath, args, {
    logFile: join(directory, "log"),
    env: { AZURITE_ACCOUNTS: `${account}:${key}` },
  });
  const stop = async (): Promise<void> => {
    await server.kill();
    await rm(directory, { recursive: true, force: true });
  };
  const endpoint = `http://${host}:${port}/${account}`;
  const sdk = createRequire(join(installed, "index.js"))("@azure/storage-blob");
  const client: ContainerClient = new sdk.ContainerClient(
    `${endpoint}/${container}`,
    new sdk.StorageSharedKeyCredential(account, key),
  );
  try {
    await eventually(
      "Azurite listens",
      () => !server.isRunning() || server.tail().includes("successfully listens"),
    );
    if (!server.isRunning()) throw new Error(`Azurite exited:\n${server.tail()}`);
    await client.create();
  } catch (error) {
    await stop();
    throw error;
  }
  const sas = async (letters: string): Promise<string> => {
    const permissions = sdk.ContainerSASPermissions.parse(letters);
    const url = await client.generateSasUrl({ permissions, expiresOn: new Date(Date.now() + 86_400_000) });
    return new URL(url).search;
  };
  return { endpoint, account, key, container, client, sas, stop };
}

function install(): Promise<string> {
  const packages = [`azurite@${versions.azurite}`, `@azure/storage-blob@${versions.sdk}`];
  return builtOnce(`azurite-${versions.azurite}-${versions.sdk}`, async (output) => {
    await promisify(execFile)("npm", ["install", "--ignore-scripts", "--prefix", output, ...packages]);
  });
}
