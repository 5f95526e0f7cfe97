// The programs that a benchmark compares, by the names on its command line, and clusters of them.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { bundledProgram, sourceProgram } from "../tools/bundle.ts";
import { Cluster, type ClusterOptions } from "../tools/cluster.ts";
import type { MemberKind } from "../tools/member.ts";
import { operatorVariables } from "../tools/operator-settings.ts";

export interface Contender {
  /** The name on the command line. */
  readonly name: string;
  readonly kind: MemberKind;
  /** See `MemberOptions.program`. */
  readonly program?: string;
  /** See `MemberOptions.tool`. */
  readonly tool?: string;
  /** etcdlike has the operator's default settings, and etcd has its own defaults. */
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Parses one name: `etcd`, `etcd-3.7`, `etcdlike` (the sources of this checkout), `built` (the bundle in the package and
 * the images), `control` (floor-member.ts, only for "ordinary, three members"), or the directory of another checkout
 * after `npm ci`, whose bundle it builds. Throws for any other name.
 */
export function contenderOf(name: string): Contender {
  if (name === "etcd" || name === "etcd-3.7") return { name, kind: "etcd", tool: name, env: {} };
  return { name, kind: "etcdlike", program: programOf(name), env: operatorVariables };
}

/** Parses comma-separated names. */
export function contendersOf(names: string): readonly Contender[] {
  return names.split(",").map(contenderOf);
}

function programOf(name: string): string {
  if (name === "etcdlike") return sourceProgram;
  if (name === "built") return bundledProgram();
  if (name === "control") return resolve(import.meta.dirname, "floor-member.ts");
  const bundler = resolve(name, "test/tools/bundle.ts");
  if (!existsSync(bundler)) {
    throw new Error(
      `"${name}" is not etcd, etcd-3.7, etcdlike, built, control or the directory of a checkout`,
    );
  }
  const script = `console.log((await import(${JSON.stringify(bundler)})).bundledProgram())`;
  return execFileSync(process.execPath, ["--input-type=module", "--eval", script], {
    encoding: "utf8",
  }).trim();
}

type Options = Omit<ClusterOptions, "kinds"> & {
  /** The number of members. The default is three. */
  readonly size?: number;
};

/** Starts a cluster of one contender. `options.env` is added to the contender's variables. */
export function startCluster(contender: Contender, { size = 3, ...options }: Options = {}): Promise<Cluster> {
  const kinds = Array.from({ length: size }, () => contender.kind);
  const env = { ...contender.env, ...options.env };
  return Cluster.start({ ...contender, ...options, kinds, env, isVerified: false });
}

/** Starts a cluster, runs `work`, and removes the cluster. */
export async function withCluster<T>(
  contender: Contender,
  options: Options,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const cluster = await startCluster(contender, options);
  try {
    return await work(cluster);
  } finally {
    await cluster.stop();
  }
}
