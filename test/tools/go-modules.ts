// Runs Go for the test suites of other projects, which are built from changed copies of their modules.
import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns the environment for `go` in the directory `cwd`. If its go.mod names a toolchain, Go downloads that one as a
 * module and uses it, so the installed Go may be older.
 */
export function goEnvironment(cwd: string): NodeJS.ProcessEnv {
  const moduleFile = join(cwd, "go.mod");
  const text = existsSync(moduleFile) ? readFileSync(moduleFile, "utf8") : "";
  const toolchain = /^toolchain (\S+)$/m.exec(text)?.[1];
  return {
    ...process.env,
    CGO_ENABLED: "0",
    GOFLAGS: "-mod=mod -buildvcs=false",
    ...(toolchain === undefined ? {} : { GOTOOLCHAIN: toolchain }),
  };
}

/** Runs `go` and returns its output. */
export function go(cwd: string, args: readonly string[]): string {
  const env = goEnvironment(cwd);
  try {
    return execFileSync("go", args, { cwd, env, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  } catch (cause) {
    throw new Error(`these tests need Go 1.26 or newer on PATH; go ${args.join(" ")} failed`, { cause });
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
