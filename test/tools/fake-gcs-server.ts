// Runs fake-gcs-server, an emulator of Google Cloud Storage, with one bucket in memory. It checks no credentials.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { startInBackground } from "./background.ts";
import { toolPath } from "./toolchain.ts";

export interface FakeGcs {
  readonly endpoint: string;
  /** The bucket has versioning. */
  readonly bucket: string;
  /** Returns the names below the prefix. With `hasVersions`, a name occurs once for each of its generations. */
  names(prefix: string, options?: { readonly hasVersions: boolean }): Promise<readonly string[]>;
  stop(): Promise<void>;
}

/** Listens on `host`, by default loopback. An IPv6 address must be in brackets. */
export async function startFakeGcs(host = "127.0.0.1"): Promise<FakeGcs> {
  const directory = await mkdtemp(join(tmpdir(), "fake-gcs-test-"));
  const port = await freePort();
  const endpoint = `http://${host}:${port}`;
  const bucket = "example-backups";
  const server = startInBackground(
    await toolPath("fake-gcs-server"),
    ["-scheme=http", "-backend=memory", `-host=${host}`, `-port=${port}`, "-log-level=error"],
    { logFile: join(directory, "log") },
  );
  const stop = async (): Promise<void> => {
    await server.kill();
    await rm(directory, { recursive: true, force: true });
  };
  const createBucket = async (): Promise<boolean> => {
    const body = JSON.stringify({ name: bucket, versioning: { enabled: true } });
    const response = await fetch(`${endpoint}/storage/v1/b`, { method: "POST", body }).catch(() => undefined);
    return response?.ok === true;
  };
  try {
    await eventually("the bucket exists", async () => !server.isRunning() || createBucket());
    if (!server.isRunning()) throw new Error(`fake-gcs-server exited:\n${server.tail()}`);
  } catch (error) {
    await stop();
    throw error;
  }
  const names: FakeGcs["names"] = async (prefix, options) => {
    const query = new URLSearchParams({ prefix, versions: String(options?.hasVersions === true) });
    const response = await fetch(`${endpoint}/storage/v1/b/${bucket}/o?${query}`);
    const { items = [] } = (await response.json()) as { items?: readonly { name: string }[] };
    return items.map(({ name }) => name);
  };
  return { endpoint, bucket, names, stop };
}
