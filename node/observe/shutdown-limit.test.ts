import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

function shutDown(hang: string, onTimeout: string) {
  const script = `
    import { ignoreSignals } from "${new URL("../lib/ignore-signals.ts", import.meta.url)}";
    import { limitShutdown } from "${new URL("./shutdown-limit.ts", import.meta.url)}";
    ignoreSignals();
    ${onTimeout}
    ${hang}`;
  const options = { encoding: "utf8", timeout: 60_000, killSignal: "SIGKILL" } as const;
  return spawnSync(process.execPath, ["--input-type=module", "--eval", script], options);
}

test("reports a shutdown that exceeds its timeout", () => {
  const { stdout } = shutDown(
    "setInterval(() => {}, 1000);",
    `const timer = globalThis.setTimeout;
     globalThis.setTimeout = (fire) => timer(fire, 0);
     limitShutdown(60, ({ message }) => { console.log(message); process.exit(1); });`,
  );
  assert.equal(stdout, "the shutdown did not finish within 60 s\n");
});

test("SIGALRM kills a process whose shutdown blocks the main thread", {
  skip: process.platform !== "linux",
}, () => {
  const { signal } = shutDown(
    "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);",
    "limitShutdown(0.5, () => {});",
  );
  assert.equal(signal, "SIGALRM");
});
