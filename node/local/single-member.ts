// The implementation of `startMember`.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Child, memberArgv, withFreePorts } from "./child.ts";
import { checkOptions, memberRules } from "./options.ts";
import type { Member, MemberOptions } from "./types.ts";

export async function launchMember(options: MemberOptions): Promise<Member> {
  checkOptions(options, memberRules);
  const { dataDir, clientPort, flags = [], startTimeoutMs, onLog } = options;
  return withFreePorts(2, async ([client, peer]) => {
    const tempDir = dataDir === undefined ? await mkdtemp(join(tmpdir(), "etcdlike-")) : "";
    const argv = memberArgv({
      // With any name but "default", the member derives --initial-cluster from its peer URL.
      name: "embedded",
      dataDir: dataDir ?? tempDir,
      clientUrl: `http://127.0.0.1:${clientPort ?? client}`,
      peerUrl: `http://127.0.0.1:${peer}`,
    });
    const child = new Child([...argv, ...flags], onLog, tempDir);
    const removed = child.closed.then(() =>
      tempDir ? rm(tempDir, { recursive: true, force: true }) : undefined,
    );
    const end = (signal: NodeJS.Signals) => Promise.all([child.end(signal), removed]);
    const endpoints = await child.ready("etcdlike", startTimeoutMs).catch(async (error: unknown) => {
      await end("SIGKILL");
      throw error;
    });
    const stop = async () => {
      await end("SIGTERM");
      if (child.process.exitCode !== 0) throw child.failure("etcdlike");
    };
    return { endpoints: endpoints.split(","), stop, [Symbol.asyncDispose]: stop };
  });
}
