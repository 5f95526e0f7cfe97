// Runs individual tests of an etcd suite, each with a separate network namespace, PID namespace and working directory.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import {
  buildEtcdSuite,
  installPrograms,
  longPeerReadTimeout,
  niceVariable,
  type SuiteRelease,
} from "../tools/etcd-tests.ts";
import { diesWithParent } from "../tools/network.ts";
import { needsPriority } from "./selection.ts";

export type Outcome = "passed" | "failed" | "skipped" | "did not end";

/**
 * After this timeout, a test aborts and prints its stack traces. One of the known failures would otherwise hang
 * forever.
 */
const limitsMs = { usual: 1_200_000, knownToFail: 180_000 };
const graceMs = 10_000;
const highNice = -15;

/** Environment variables for the members of specific tests. */
const settings: Readonly<Record<string, NodeJS.ProcessEnv>> = {
  TestRecoverSnapshotBackend: longPeerReadTimeout,
  TestSnapDBDirSyncErrorRecovery: longPeerReadTimeout,
  // A login and a put get 200 ms, of which bcrypt's default cost takes half on a slow CPU.
  TestHTTPHealthHandler: { ETCD_BCRYPT_COST: "4" },
  TestHTTPLivezReadyzHandler: { ETCD_BCRYPT_COST: "4" },
};

/**
 * One test looks up the local address that routes to 8.8.8.8. This route satisfies it, and no packet leaves the
 * namespace.
 */
const network = [
  "ip link set lo up",
  "ip addr add 192.0.2.1/32 dev lo",
  "ip route add 8.8.8.8/32 dev lo src 192.0.2.1",
].join(" && ");

/** The shell is PID 1 of a new PID namespace, so no process outlives it. It prints the CPU time before it exits. */
const isolationPrefix = [
  ...diesWithParent,
  ...["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"],
  ...["sh", "-c", `${network} && "$0" "$@"; times`],
];

export class EtcdTests {
  readonly name: "common" | "e2e";
  readonly names: readonly string[];
  readonly scratch: string;
  readonly #program: string;

  private constructor(name: "common" | "e2e", program: string, scratch: string) {
    this.name = name;
    this.#program = program;
    this.scratch = scratch;
    const listed = execFileSync(program, ["-test.list", "."], { cwd: dirname(program), encoding: "utf8" });
    this.names = listed.split("\n").filter((line) => line.startsWith("Test"));
  }

  static async open(name: "common" | "e2e", release: SuiteRelease): Promise<EtcdTests> {
    const program = await buildEtcdSuite(name, release);
    const scratch = mkdtempSync(join(tmpdir(), `suite-${name}-`));
    mkdirSync(join(scratch, "bin"));
    await installPrograms(join(scratch, "bin"), release);
    return new EtcdTests(name, program, scratch);
  }

  /** `skipped` selects the subtests that do not run, in the syntax of Go's `-test.skip`. */
  async run(
    test: string,
    { isKnownToFail, skipped }: { readonly isKnownToFail: boolean; readonly skipped: string },
  ): Promise<{ readonly outcome: Outcome; readonly output: string; readonly cpuSeconds: number }> {
    const limitMs = isKnownToFail ? limitsMs.knownToFail : limitsMs.usual;
    const directory = mkdtempSync(join(this.scratch, "run-"));
    // Tests find files by relative paths, and some leave data in the working directory that would affect other tests.
    const cwd = join(directory, "tests", this.name);
    const temporary = join(directory, "tmp");
    for (const path of [cwd, temporary]) mkdirSync(path, { recursive: true });
    const tests = dirname(dirname(this.#program));
    symlinkSync(join(tests, "fixtures"), join(directory, "tests", "fixtures"));
    symlinkSync(join(dirname(tests), "etcd.conf.yml.sample"), join(directory, "etcd.conf.yml.sample"));
    const [command = "", ...args] = [
      ...(needsPriority(test)
        ? ["env", `${niceVariable}=${highNice}`, "nice", `--adjustment=${highNice}`]
        : []),
      ...isolationPrefix,
      ...[this.#program, "-test.v", "-test.run", `^${test}$`, "-test.timeout", `${limitMs}ms`],
      ...["-test.skip", skipped, "-bin-dir", join(this.scratch, "bin")],
    ];
    const child = spawn(command, args, {
      cwd,
      env: { ...process.env, ...settings[test], TMPDIR: temporary, PWD: cwd },
      stdio: ["ignore", "pipe", "pipe"],
      timeout: limitMs + graceMs,
      killSignal: "SIGKILL",
    });
    const output = Promise.all([text(child.stdout), text(child.stderr)]);
    await once(child, "close");
    rmSync(directory, { recursive: true, force: true });
    const printed = (await output).join("");
    return { outcome: outcomeOf(test, printed), output: printed, cpuSeconds: cpuSecondsOf(printed) };
  }
}

/** Adds up the user and system time of the shell's children, which is the second line of `times`. */
function cpuSecondsOf(output: string): number {
  const [, ...parts] = [...output.matchAll(/^(\d+)m([\d.]+)s (\d+)m([\d.]+)s$/gm)].at(-1) ?? [];
  return parts.reduce((sum, part, i) => sum + Number(part) * (i % 2 === 0 ? 60 : 1), 0);
}

function outcomeOf(test: string, output: string): Outcome {
  switch (new RegExp(`^--- (PASS|FAIL|SKIP): ${test} `, "m").exec(output)?.[1]) {
    case "PASS":
      return "passed";
    case "FAIL":
      return "failed";
    case "SKIP":
      // The acceptable skips are tests that need another etcd release, and tests that upstream has not implemented.
      return output.includes("gofail-enable") ? "failed" : "skipped";
    default:
      return "did not end";
  }
}
