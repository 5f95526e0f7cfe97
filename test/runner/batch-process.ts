// The process of a batch. It runs the files that its arguments name in turn, each as a suite of `node:test`.
import { once } from "node:events";
import { fstatSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { beforeEach, describe } from "node:test";
import { pathToFileURL } from "node:url";
import { treeCpuMs } from "../tools/cpu-time.ts";
import { send } from "./messages.ts";
import { reported } from "./reporter.ts";

/** A timer or a server that a test has left behind would otherwise keep the run from ever ending. */
const exitGraceMs = 120_000;

// The code under test must not see the arguments.
const files = process.argv.splice(2);

beforeEach(({ name }) => send({ type: "test started", name }));
let countedCpuMs = 0;
for (const file of files) {
  const isReported = once(reported, "file");
  await describe(file, async () => {
    await import(pathToFileURL(file).href);
    // Node would write the compile cache only at the end, too late for the other processes.
    flushCompileCache();
  });
  await isReported;
  const cpuMs = treeCpuMs() - countedCpuMs;
  countedCpuMs += cpuMs;
  send({ type: "file ended", cpuMs, outputBytes: fstatSync(process.stdout.fd).size });
}
setTimeout(() => {
  const resources = process.getActiveResourcesInfo().join(", ");
  const error = `The process still runs ${exitGraceMs / 1000} s after its last test, with: ${resources}`;
  send({ type: "test failed", failure: { name: "outside a test", error } });
  process.kill(process.pid, "SIGKILL");
}, exitGraceMs).unref();
