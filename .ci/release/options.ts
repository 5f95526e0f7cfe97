// The command line of `npm run release`.
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { checkout, ReleaseError } from "./run.ts";

export const usage = `Usage: npm run release -- --registry HOST[:PORT][/PATH] [options]

Builds and pushes both images and the chart, and writes the release's files to a folder.
It needs docker with buildx, helm and syft, and uses the registry logins of docker and helm.

  --registry     where the images and the chart are pushed
  --platforms    platforms of the images (default linux/amd64,linux/arm64)
  --out          folder for the files; it must be empty or absent (default .tmp/release)
  --plain-http   talk to the registry without TLS, for a trial
  --allow-dirty  release uncommitted changes, for a trial`;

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
  const values = valuesOf(args);
  if (values.help) return undefined;
  if (values.registry === undefined) throw new ReleaseError(`--registry is required\n\n${usage}`);
  const registry = values.registry.replace(/\/$/, "");
  const [host = "", ...path] = registry.split("/");
  if (!hostPattern.test(host) || !path.every((part) => pathPartPattern.test(part))) {
    throw new ReleaseError(
      `--registry is ${JSON.stringify(values.registry)}; expected HOST[:PORT][/PATH] in lower case, such as registry.example/team`,
    );
  }
  const platforms = values.platforms.split(",");
  if (!platforms.every((platform) => supportedPlatforms.includes(platform))) {
    throw new ReleaseError(
      `--platforms is ${JSON.stringify(values.platforms)}; expected one or both of ${supportedPlatforms.join(",")}`,
    );
  }
  return {
    registry,
    platforms,
    out: resolve(checkout, values.out),
    isPlainHttp: values["plain-http"],
    allowsDirty: values["allow-dirty"],
  };
}

function valuesOf(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        registry: { type: "string" },
        platforms: { type: "string", default: supportedPlatforms.join(",") },
        out: { type: "string", default: ".tmp/release" },
        "plain-http": { type: "boolean", default: false },
        "allow-dirty": { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    }).values;
  } catch (cause) {
    throw new ReleaseError(`${(cause as Error).message}\n\n${usage}`, { cause });
  }
}
