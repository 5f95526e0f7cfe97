// The programs that a benchmark compares, by the names on its command line.
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { bundledProgram, sourceProgram } from "../tools/bundle.ts";
import type { MemberKind } from "../tools/member.ts";

export interface Contender {
  /** The name on the command line. */
  readonly name: string;
  readonly kind: MemberKind;
  /** See `MemberOptions.program`. */
  readonly program?: string;
  /** See `MemberOptions.tool`. */
  readonly tool?: string;
}

/**
 * Parses comma-separated names: `etcd`, `etcd-3.7`, `etcdlike` (the sources of this checkout), `built` (the bundle in
 * the package and the images), `control` (floor-member.ts, only for "ordinary, three members"), or the directory of
 * another checkout. Throws for any other name.
 */
export function contendersOf(names: string): readonly Contender[] {
  return names.split(",").map((name) => {
    if (name === "etcd") return { name, kind: name };
    if (name === "etcd-3.7") return { name, kind: "etcd", tool: name };
    if (name === "etcdlike") return { name, kind: name, program: sourceProgram };
    if (name === "built") return { name, kind: "etcdlike", program: bundledProgram() };
    if (name === "control")
      return { name, kind: "etcdlike", program: resolve(import.meta.dirname, "floor-member.ts") };
    const program = resolve(name, "node", "bin.mjs");
    if (!existsSync(program)) {
      throw new Error(
        `"${name}" is not etcd, etcd-3.7, etcdlike, built, control or the directory of a checkout`,
      );
    }
    return { name, kind: "etcdlike", program };
  });
}
