// Builds the tests of the Rust crate etcd-client, unchanged and with the dependencies of the crate's own Cargo.lock.
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { must } from "../../node/lib/assert.ts";
import { debianTool } from "./debian.ts";
import { builtOnce } from "./lock.ts";

const crate = "etcd-client";
const version = "0.21.1";
/** The crate's integration tests. Its unit tests need no server. */
const targets = ["client", "namespace"];

/** Returns the paths of the test programs, which are built first if the tool cache does not have them. */
export async function buildRustClientTests(): Promise<readonly string[]> {
  const directory = await builtOnce(`rust-${crate}-${version}-${process.arch}`, build);
  return targets.map((target) => join(directory, target));
}

async function build(output: string, scratch: string): Promise<void> {
  const source = join(scratch, crate);
  cpSync(download(join(scratch, "download")), source, { recursive: true });
  await debianTool("protobuf-types");
  const env = { PROTOC: await debianTool("protoc"), CARGO_PROFILE_DEV_DEBUG: "0", CARGO_INCREMENTAL: "0" };
  const tests = targets.flatMap((target) => ["--test", target]);
  const flags = ["--no-run", "--locked", "--message-format=json-render-diagnostics"];
  for (const line of cargo(source, ["test", ...flags, ...tests], env)
    .trim()
    .split("\n")) {
    const { executable } = JSON.parse(line) as { readonly executable?: string | null };
    // Cargo appends a hash to the name of the target.
    if (typeof executable === "string")
      cpSync(executable, join(output, basename(executable).replace(/-\w+$/, "")));
  }
}

/** Returns the directory in which Cargo keeps the crate. Cargo only downloads dependencies, so an empty package depends on it. */
function download(directory: string): string {
  mkdirSync(join(directory, "src"), { recursive: true });
  writeFileSync(join(directory, "src", "lib.rs"), "");
  const manifest = [
    "[package]",
    'name = "download"',
    'edition = "2024"',
    "[dependencies]",
    `${crate} = "=${version}"`,
  ];
  writeFileSync(join(directory, "Cargo.toml"), manifest.join("\n"));
  const { packages } = JSON.parse(cargo(directory, ["metadata", "--format-version=1", "--quiet"])) as {
    readonly packages: readonly { readonly name: string; readonly manifest_path: string }[];
  };
  const found = packages.find(({ name }) => name === crate);
  return dirname(must(found, "Cargo has downloaded the crate").manifest_path);
}

function cargo(cwd: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): string {
  try {
    return execFileSync("cargo", args, {
      cwd,
      env: { ...process.env, ...env },
      encoding: "utf8",
      maxBuffer: 64 * 1024 * 1024,
      stdio: ["ignore", "pipe", "inherit"],
    });
  } catch (cause) {
    throw new Error(
      `the tests of ${crate} need Rust on PATH (https://rustup.rs); cargo ${args.join(" ")} failed`,
      {
        cause,
      },
    );
  }
}
