// Administrative operations on a cluster, for the benchmarks that time them.

import { execFile } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { commandOf, loopback, type Member, type MemberOptions, start } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";
import { toolPath } from "../tools/toolchain.ts";

const timeoutMs = 3_600_000;
const run = promisify(execFile);

/** Runs an etcdctl command that may take very long on a large store. */
export async function maintain(member: Member, ...args: string[]): Promise<void> {
  await etcdctl(member, `--command-timeout=${timeoutMs}ms`, ...args);
}

/** Sends one request, and throws if it fails. */
export async function mustCall({ endpoint }: Member, method: string, request: object): Promise<Message> {
  const client = new TestClient(endpoint, timeoutMs);
  const outcome = await client.call(method, request as never);
  client.close();
  if (!outcome.ok) throw new Error(`${method}: ${outcome.text}`);
  return outcome.response;
}

/** Retries the promotion, which the leader rejects until the learner has caught up. Throws if `started` rejects. */
export async function promote(leader: Member, ID: unknown, started: Promise<Member>): Promise<void> {
  const client = new TestClient(leader.endpoint);
  const deadlineMs = performance.now() + timeoutMs;
  let hasFailed = false;
  started.catch(() => {
    hasFailed = true;
  });
  try {
    while (!(await client.call("MemberPromote", { ID } as never)).ok) {
      if (hasFailed) await started;
      if (performance.now() > deadlineMs) throw new Error("the learner did not catch up");
      await delay(20);
    }
  } finally {
    client.close();
  }
}

/** Restores a snapshot into `dataDir`, and resolves when a member serves it. The prefix applies to both commands. */
export async function restore(
  file: string,
  options: MemberOptions & { readonly dataDir: string },
): Promise<Member> {
  const ports = await freePorts();
  const peerUrl = `http://${loopback}:${ports.peer}`;
  const tool = options.kind === "etcd" ? [await toolPath("etcdutl")] : await commandOf(options);
  const [command, ...args] = [...(options.prefix ?? []), ...tool] as [string, ...string[]];
  await run(command, [
    ...[...args, "snapshot", "restore", file, "--data-dir", options.dataDir],
    ...["--initial-cluster", `default=${peerUrl}`, "--initial-advertise-peer-urls", peerUrl],
  ]);
  return start({ ...options, ports });
}
