// Packs the checkout, and checks a member that runs from the package.
import assert from "node:assert/strict";
import { join } from "node:path";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { checkout, type Running } from "../e2e/support/command.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { npm, scratch } from "./npm.ts";

export const ready = "ready to serve client requests";

export interface Packed {
  readonly path: string;
  readonly files: readonly { readonly path: string }[];
}

export async function pack(): Promise<Packed> {
  const dir = await scratch("packed");
  const { stdout } = await npm(checkout, "pack", "--json", "--silent", "--pack-destination", dir);
  // Depending on its version, npm prints an array or an object.
  const [first] = Object.values(JSON.parse(stdout.slice(stdout.search(/^[[{]/m))));
  const { filename, files } = first as Pick<Packed, "files"> & { readonly filename: string };
  return { path: join(dir, filename), files };
}

/** Returns the flags and the client URL for a single member on free ports. */
export async function memberFlags(dataDir: string) {
  const [client, peer] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  return {
    client,
    flags: [
      ...["--data-dir", dataDir, "--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--initial-cluster", `default=${peer}`],
    ],
  };
}

/** Checks that the member serves a put and a get with a login, and exits with 0 on SIGTERM. */
export async function assertServes(member: Running, endpoint: string): Promise<void> {
  await member.printed(ready);
  assert.equal(await etcdctl(endpoint, "put", "greeting", "hello"), "OK\n");
  await etcdctl(endpoint, "user", "add", "root:secret");
  await etcdctl(endpoint, "auth", "enable");
  assert.equal(await etcdctl(endpoint, "--user=root:secret", "get", "greeting"), "greeting\nhello\n");
  member.child.kill("SIGTERM");
  const { code, stderr } = await member.finished;
  assert.equal(code, 0, stderr);
}
