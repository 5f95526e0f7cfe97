// Creates the data directory of a new cluster's first member from a surviving member's, after a quorum loss. The old
// directory is only read. A copy of it is started as a single-member cluster, which applies every entry in its WAL. Its
// store is then written as a snapshot, and restored like any other snapshot. No step needs credentials.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, readdir, stat } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { withStore } from "../../datadir/stored-state.ts";
import type { Logger } from "../../lib/log.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk, withoutSyncs } from "../../storage/disk.ts";
import { logExists } from "../../storage/wal/open-log.ts";
import { commitWalEntries } from "../datadir/commit-wal.ts";
import { writeBuckets, writeNewFile } from "../datadir/export-data-dir.ts";
import { digestOf } from "./digest.ts";
import { type BootstrapResult, bootstrapMember, type FirstMemberOptions } from "./first-member.ts";

export interface SalvageOptions extends FirstMemberOptions {
  /** The data directory of the surviving member. */
  readonly from: string;
  /** The executable and script that started this process, used to start the temporary member. */
  readonly command: readonly [string, ...string[]];
}

/** The startup timeout of the temporary member. Replaying a large WAL can take minutes. */
const startTimeoutMs = 600_000;
const pollMs = 200;
const probeTimeoutMs = 10_000;

/** Rejects with an Error when the restore fails; the data directory is then empty. */
export function salvage(options: SalvageOptions): Promise<BootstrapResult> {
  return bootstrapMember(options, async (dir) => {
    const data = join(dir, "data");
    await copyDirectory(options.from, data);
    const location = { disk: nodeDisk, memberDir: dataDirPaths(data).member };
    const count = logExists(location) ? commitWalEntries(location) : 0;
    options.log.info("treating every entry of the survivor's log as committed", { "added-entries": count });
    await applyWal(data, options);
    const path = join(dir, "snapshot.db");
    await withStore({ memberPath: location.memberDir }, (store) =>
      writeNewFile(withoutSyncs(nodeDisk), path, (file) => writeBuckets(store, file)),
    );
    return { path, digest: await digestOf(createReadStream(path)), hashCheck: "ifPresent" };
  });
}

/** Copies a directory without its file modes. Node's `cp` also sets modes, which some volumes do not permit. */
async function copyDirectory(from: string, to: string): Promise<void> {
  await mkdir(to, { mode: 0o700 });
  // At the root of a volume, lost+found is readable for root only.
  for (const name of (await readdir(from)).filter((name) => name !== "lost+found")) {
    const [source, target] = [join(from, name), join(to, name)];
    if ((await stat(source)).isDirectory()) await copyDirectory(source, target);
    else {
      const contents = createReadStream(source, { highWaterMark: 1 << 20 });
      await pipeline(contents, createWriteStream(target, { flags: "wx", mode: 0o600 }));
    }
  }
}

/** Runs a temporary member on the directory until it has applied the whole WAL. */
async function applyWal(data: string, { from, command, log }: SalvageOptions): Promise<void> {
  const [client, peer] = await freePorts();
  const [clientUrl, peerUrl] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`];
  const [program, ...first] = command;
  const member = spawn(
    program,
    [
      ...[...first, "--name=salvage", `--data-dir=${data}`, "--force-new-cluster"],
      ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
      ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
      `--initial-cluster=salvage=${peerUrl}`,
      // Without this, the temporary member could write its termination message over the result of this command.
      `--termination-log=${join(data, "..", "last-words")}`,
    ],
    { stdio: ["ignore", "inherit", "inherit"], env: { PATH: process.env["PATH"] ?? "" } },
  );
  const exit = once(member, "exit");
  const isRunning = () => member.exitCode === null && member.signalCode === null;
  const deadline = performance.now() + startTimeoutMs;
  let isApplied = false;
  while (!isApplied && isRunning() && performance.now() < deadline) {
    await sleep(pollMs);
    isApplied = await servesLinearizableReads(clientUrl, log);
  }
  // A graceful shutdown flushes the store.
  member.kill(isApplied ? "SIGTERM" : "SIGKILL");
  const [code, signal] = await exit;
  if (isApplied && code === 0) return;
  const isLate = !isApplied && performance.now() >= deadline;
  const what = isLate
    ? `was not the leader after ${startTimeoutMs / 1000} s`
    : `ended with ${code ?? signal}`;
  throw new Error(`a temporary member on a copy of ${from} ${what}: its log says why`);
}

async function servesLinearizableReads(clientUrl: string, log: Logger): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(probeTimeoutMs);
    const response = await fetch(`${clientUrl}/readyz/linearizable_read`, { signal });
    await response.text();
    return response.ok;
  } catch (error) {
    log.debug("waiting for the temporary member to become the leader", { error: String(error) });
    return false;
  }
}

async function freePorts(): Promise<readonly [number, number]> {
  const servers = [createServer(), createServer()] as const;
  const ports = await Promise.all(
    servers.map(async (server) => {
      await once(server.listen(0, "127.0.0.1"), "listening");
      return (server.address() as { port: number }).port;
    }),
  );
  await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  return ports as unknown as readonly [number, number];
}
