// Validates the test table of our configuration file reader against a real etcd. Starts etcd with each file, and
// compares whether etcd accepts it and which settings its log reports. Each run gets its own network namespace, because
// the files use etcd's default ports. No etcdlike member is needed.
import { spawn } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { isDeepStrictEqual } from "node:util";
import { createSelfSigned } from "../../node/common/pki/issuer.ts";
import { type ConfigFileCase, configFileCases, type Effect } from "../../node/config/testing/config-files.ts";
import { debianTool } from "../tools/debian.ts";
import { toolPath } from "../tools/toolchain.ts";

const concurrentStarts = 4;
const timeoutMs = 30_000;
/** The command prefix for a new network namespace with loopback. */
const inNewNetwork = [
  "unshare",
  "--net",
  "--map-root-user",
  "sh",
  "-c",
  'ip link set lo up && exec "$0" "$@"',
];
/** Ignored fields of the log line "starting an etcd server": those that are constant or repeat another field. */
const unimportant =
  /^(level|ts|caller|msg|etcd-version|git-sha|go-.*|max-cpu-.*|member-initialized|member-dir|wal-dir-dedicated|auto-compaction-interval|max-wals|max-snapshots|discovery-.*|feature-gates|.*-check.*|experimental-.*|v2-deprecation)$/;

export async function runConfiguration(report: (ok: boolean, name: string) => void): Promise<void> {
  await debianTool("ip");
  const etcd = await toolPath("etcd");
  const standard = await effectOf(etcd, "");
  if (standard === "rejected") return report(false, "configuration: etcd does not start with an empty file");
  const next = configFileCases[Symbol.iterator]();
  const worker = async (): Promise<void> => {
    for (const one of next) {
      const expected = expectedOf(one, standard);
      const got = await effectOf(etcd, one.file);
      const isEqual = isDeepStrictEqual(got, expected);
      const reason = one.etcd === undefined ? "" : ` (differs from ours: ${one.etcd.reason})`;
      report(isEqual, `configuration: ${one.name}${reason}`);
      if (!isEqual) for (const line of differences(got, expected)) console.log(`       ${line}`);
    }
  };
  await Promise.all(Array.from({ length: concurrentStarts }, worker));
}

function expectedOf({ effect, etcd }: ConfigFileCase, standard: Effect): Effect | "rejected" {
  const own = etcd?.effect ?? effect;
  if (own === "rejected") return own;
  const name = own["name"] ?? "default";
  const ofName = { "data-dir": `${name}.etcd`, "initial-cluster": `${name}=http://localhost:2380` };
  return { ...standard, ...ofName, ...own };
}

function differences(got: Effect | "rejected", expected: Effect | "rejected"): readonly string[] {
  if (got === "rejected" || expected === "rejected") {
    const describe = (effect: Effect | "rejected"): string => (effect === "rejected" ? effect : "accepted");
    return [`expected ${describe(expected)}, got ${describe(got)}`];
  }
  return [...new Set([...Object.keys(got), ...Object.keys(expected)])]
    .filter((name) => !isDeepStrictEqual(got[name], expected[name]))
    .map((name) => `${name}: expected ${JSON.stringify(expected[name])}, got ${JSON.stringify(got[name])}`);
}

/** Runs etcd until it is ready or exits, in a directory with a certificate "c.crt" and its key "k.key". */
async function effectOf(etcd: string, file: string | Uint8Array): Promise<Effect | "rejected"> {
  const dir = await mkdtemp(join(tmpdir(), "configuration-test-"));
  try {
    const { certPem, keyPem } = await pair;
    await writeFile(join(dir, "c.crt"), certPem);
    await writeFile(join(dir, "k.key"), keyPem);
    await writeFile(join(dir, "etcd.yml"), file);
    const [program = "", ...args] = [...inNewNetwork, etcd, "--config-file", "etcd.yml"];
    const child = spawn(program, args, { cwd: dir, stdio: ["ignore", "pipe", "pipe"] });
    const ended = new Promise((resolve) => child.on("close", resolve));
    const timer = setTimeout(() => child.kill("SIGKILL"), timeoutMs);
    const tls: Record<string, Effect> = {};
    let effect: Effect | "rejected" = "rejected";
    const read = (line: string): void => {
      const fields = line.startsWith("{") ? (JSON.parse(line) as Record<string, unknown>) : {};
      const message = String(fields["msg"]);
      const [, side] = /^starting with (client|peer) TLS$/.exec(message) ?? [];
      if (side !== undefined) tls[`${side}-tls`] = tlsOf(String(fields["tls-info"]));
      if (message === "starting an etcd server") {
        effect = Object.fromEntries(Object.entries(fields).filter(([name]) => !unimportant.test(name)));
      }
      if (message === "ready to serve client requests") setTimeout(() => child.kill("SIGKILL"), settleMs);
    };
    createInterface({ input: child.stderr }).on("line", read);
    createInterface({ input: child.stdout }).on("line", read);
    await ended;
    clearTimeout(timer);
    return effect === "rejected" ? effect : { ...(effect as Effect), ...tls };
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

/** etcd may log its client TLS settings just before or just after the ready line. */
const settleMs = 200;

const pair = createSelfSigned(["localhost"], 1);

function tlsOf(text: string): Effect {
  const value = (name: string): string => new RegExp(`(?:^|, )${name} ?= ?([^,]*)`).exec(text)?.[1] ?? "";
  return {
    cert: value("cert"),
    key: value("key"),
    "trusted-ca": value("trusted-ca"),
    auth: value("client-cert-auth") === "true",
    crl: value("crl-file"),
  };
}
