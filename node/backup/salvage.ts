// Makes the data directory of a new cluster's first member from that of a survivor, when a cluster has lost its quorum.
// The old directory is only read. A copy of it is started as a cluster of this member alone, which applies everything
// in its log. A snapshot of that cluster is then restored like any other.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, readdir, stat } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type Login, MemberClient } from "../client/member-client.ts";
import type { Logger } from "../lib/log.ts";
import { commitLog } from "../migrate/commit-log.ts";
import { dataDirPaths } from "../storage/data-dir.ts";
import { nodeDisk } from "../storage/disk.ts";
import { logExists } from "../storage/wal/open-log.ts";
import { DigestOf } from "./digest.ts";
import { FileStore } from "./file-store.ts";
import { type Bootstrapped, type FirstMemberOptions, formFirstMember } from "./first-member.ts";

export interface SalvageOptions extends FirstMemberOptions {
  /** The data directory of the survivor. */
  readonly from: string;
  /** The program and first arguments with which this program was started, to start the temporary member likewise. */
  readonly command: readonly [string, ...string[]];
  /** The survivor's data have its users, so a cluster with authentication needs the login. */
  readonly login: Login | undefined;
}

/** Opening a large log takes a while. */
const startTimeoutMs = 600_000;
const pollMs = 200;

/** Rejects with an Error when the restore fails; the data directory is then empty. */
export function salvage(options: SalvageOptions): Promise<Bootstrapped> {
  return formFirstMember(options, async (folder) => {
    const data = join(folder, "data");
    await copyFolder(options.from, data);
    const location = { disk: nodeDisk, memberDir: dataDirPaths(data).member };
    const count = logExists(location) ? commitLog(location) : 0;
    options.log.info("treating every entry of the survivor's log as committed", { "added-entries": count });
    const path = join(folder, "snapshot.db");
    return { path, digest: await snapshotOf(data, path, options), hashCheck: "required" };
  });
}

/** Copies contents only. Node's own copy also sets modes, which some volumes do not permit. */
async function copyFolder(from: string, to: string): Promise<void> {
  await mkdir(to, { mode: 0o700 });
  // At the root of a volume, lost+found is readable for root only.
  for (const name of (await readdir(from)).filter((name) => name !== "lost+found")) {
    const [source, target] = [join(from, name), join(to, name)];
    if ((await stat(source)).isDirectory()) await copyFolder(source, target);
    else {
      const contents = createReadStream(source, { highWaterMark: 1 << 20 });
      await pipeline(contents, createWriteStream(target, { flags: "wx", mode: 0o600 }));
    }
  }
}

async function snapshotOf(data: string, file: string, { from, command, login, log }: SalvageOptions) {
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
  const ended = once(member, "exit").then(([code, signal]) => {
    throw new Error(`a temporary member on a copy of ${from} ended with ${code ?? signal}: its log says why`);
  });
  try {
    const asking = new MemberClient(clientUrl, { tls: undefined, login });
    try {
      await Promise.race([untilLeading(asking, log), ended]);
      const digest = new DigestOf();
      await Promise.race([new FileStore(file).write(digest.through(asking.snapshot())), ended]);
      return digest.result();
    } finally {
      asking.close();
    }
  } finally {
    ended.catch(() => {});
    const isGone = member.exitCode === null && member.signalCode === null ? once(member, "exit") : undefined;
    member.kill("SIGKILL");
    await isGone;
  }
}

async function untilLeading(client: MemberClient, log: Logger): Promise<void> {
  const deadline = performance.now() + startTimeoutMs;
  for (;;) {
    const status = await client.status().catch((error: Error) => error);
    if (!(status instanceof Error) && status.isLeader) return;
    if (performance.now() > deadline) {
      throw new Error(
        `the temporary member on a copy of the survivor's data was not the leader after ${startTimeoutMs / 1000} s`,
      );
    }
    log.debug("waiting for the temporary member to become the leader", { status: String(status) });
    await sleep(pollMs);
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
