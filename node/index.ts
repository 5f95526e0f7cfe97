// A program that imports the package gets these exports. This file loads the member's code only for `run`, which keeps
// it out of a test runner's sandbox. The build derives the package's types from this file and local/types.ts alone.

import { launchCluster } from "./local/cluster.ts";
import { launchMember } from "./local/single-member.ts";
import type { Cluster, ClusterOptions, Member, MemberOptions } from "./local/types.ts";

export type { Cluster, ClusterMember, ClusterOptions, Member, MemberOptions } from "./local/types.ts";

/**
 * Runs the `etcdlike` command in this process; `argv` is its arguments. The process exits when the member does, with
 * the member's exit code.
 */
export async function run(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>> = process.env,
): Promise<void> {
  // @ts-expect-error: The file is plain JavaScript, and exports nothing.
  await import("./required-node.mjs");
  const { main } = await import("./main.ts");
  await main(argv, environment);
}

/**
 * Starts a member in a child process, and resolves when it serves requests. Rejects with the member's reason if it
 * cannot start. The member does not keep this process alive, and exits with it.
 */
export function startMember(options: MemberOptions = {}): Promise<Member> {
  return launchMember(options);
}

/**
 * Starts a cluster of child processes on 127.0.0.1, with temporary data, and resolves when all members serve requests.
 * Rejects with the reason if one cannot start. The members do not keep this process alive, and exit with it.
 */
export function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return launchCluster(options);
}
