// Runs Go for the test suites of other projects, which are built from changed copies of their modules.
import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, globSync } from "node:fs";
import { join } from "node:path";

/** Returns the environment for `go`, in which it builds static programs. */
export function goEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, CGO_ENABLED: "0", GOFLAGS: "-mod=mod -buildvcs=false" };
}

/** Runs `go` and returns its output. */
export function go(cwd: string, args: readonly string[]): string {
  const env = goEnvironment();
  try {
    return execFileSync("go", args, { cwd, env, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  } catch (cause) {
    throw new Error(`these tests need Go 1.27 or newer on PATH; go ${args.join(" ")} failed`, { cause });
  }
}

/** Returns the directory in which Go keeps the module. Without a version, it is the one that the go.mod in `cwd` selects. */
export function downloadModule(cwd: string, module: string): string {
  return (JSON.parse(go(cwd, ["mod", "download", "-json", module])) as { readonly Dir: string }).Dir;
}

/** Creates a writable copy of the module. Go keeps what it downloads read-only. */
export function copyModule(cwd: string, module: string, target: string): void {
  cpSync(downloadModule(cwd, module), target, { recursive: true });
  for (const path of [".", ...globSync(["**/*", "**/.*"], { cwd: target })])
    chmodSync(join(target, path), 0o755);
}
