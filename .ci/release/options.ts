// The command lines of `npm run release` and `npm run dist`.
import { resolve } from "node:path";
import { type ParseArgsConfig, parseArgs } from "node:util";
import { type HostFileKind, hostFileKinds } from "./host-files.ts";
import { checkout, ReleaseError } from "./run.ts";

export const usage = `Usage: npm run release -- --registry HOST[:PORT][/PATH] [options]

Builds and pushes the images and the charts, and writes the release's files to a folder.
It needs docker with buildx, helm, syft and Go, and uses the registry logins of docker and helm.

  --registry     where the images and the chart are pushed
  --platforms    platforms of the images and executables (default linux/amd64,linux/arm64)
  --out          folder for the files; it must be empty or absent (default .tmp/release)
  --plain-http   talk to the registry without TLS, for a trial
  --allow-dirty  release uncommitted changes, for a trial`;

export const distUsage = `Usage: npm run dist -- KIND... [options]

Builds files for hosts, with their checksums. KIND is one of:

  executable     the single executable
  tarball        the executable in the layout of etcd's tarball, with etcdctl; needs Go
  deb, rpm       a package with the executable and the systemd units; needs Go

  --platforms    linux/amd64, linux/arm64, or both with a comma (default: that of this machine)
  --out          folder for the files; it must be empty or absent (default .tmp/dist)`;

export interface Options {
  /** Without a trailing slash. */
  readonly registry: string;
  readonly platforms: readonly string[];
  /** An absolute path. */
  readonly out: string;
  readonly isPlainHttp: boolean;
  readonly allowsDirty: boolean;
}

/** The platforms that the pinned Node and the native packages exist for. */
const supportedPlatforms = ["linux/amd64", "linux/arm64"];
/**
 * Without a dot or a port, docker treats the first part as a path on its default registry, while helm treats it as a
 * host.
 */
const hostPattern = /^(localhost(:\d+)?|[a-z0-9-]+(\.[a-z0-9-]+)+(:\d+)?|[a-z0-9-]+:\d+)$/;
const pathPartPattern = /^[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*$/;

/** Returns undefined for --help. Throws a ReleaseError that names the wrong value. */
export function optionsOf(args: readonly string[]): Options | undefined {
  const { values } = parse(usage, {
    args: [...args],
    options: {
      registry: { type: "string" },
      platforms: { type: "string", default: supportedPlatforms.join(",") },
      out: { type: "string", default: ".tmp/release" },
      "plain-http": { type: "boolean", default: false },
      "allow-dirty": { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  if (values.registry === undefined) throw new ReleaseError(`--registry is required\n\n${usage}`);
  const registry = values.registry.replace(/\/$/, "");
  const [host = "", ...path] = registry.split("/");
  if (!hostPattern.test(host) || !path.every((part) => pathPartPattern.test(part))) {
    throw new ReleaseError(
      `--registry is ${JSON.stringify(values.registry)}; expected HOST[:PORT][/PATH] in lower case, such as registry.example/team`,
    );
  }
  return {
    registry,
    platforms: platformsOf(values.platforms),
    out: resolve(checkout, values.out),
    isPlainHttp: values["plain-http"],
    allowsDirty: values["allow-dirty"],
  };
}

export interface DistOptions extends Pick<Options, "platforms" | "out"> {
  readonly kinds: readonly HostFileKind[];
}

/** Returns undefined for --help. Throws a ReleaseError that names the wrong value. */
export function distOptionsOf(args: readonly string[]): DistOptions | undefined {
  const { values, positionals } = parse(distUsage, {
    args: [...args],
    allowPositionals: true,
    options: {
      platforms: { type: "string", default: process.arch === "arm64" ? "linux/arm64" : "linux/amd64" },
      out: { type: "string", default: ".tmp/dist" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const kinds = hostFileKinds.filter((kind) => positionals.includes(kind));
  if (kinds.length === 0 || kinds.length !== new Set(positionals).size) {
    throw new ReleaseError(
      `KIND is ${JSON.stringify(positionals.join(" "))}; expected ${hostFileKinds.join(", ")}\n\n${distUsage}`,
    );
  }
  return { kinds, platforms: platformsOf(values.platforms), out: resolve(checkout, values.out) };
}

function platformsOf(text: string): readonly string[] {
  const platforms = [...new Set(text.split(","))];
  if (platforms.every((platform) => supportedPlatforms.includes(platform))) return platforms;
  throw new ReleaseError(
    `--platforms is ${JSON.stringify(text)}; expected one or both of ${supportedPlatforms.join(",")}`,
  );
}

function parse<const Config extends ParseArgsConfig>(usageText: string, config: Config) {
  try {
    return parseArgs(config);
  } catch (cause) {
    throw new ReleaseError(`${(cause as Error).message}\n\n${usageText}`, { cause });
  }
}
