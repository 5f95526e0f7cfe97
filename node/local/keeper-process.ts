// The keeper owns a local cluster's temporary directory, and creates the certificates there, so that the X.509 library
// and its global hooks stay out of the caller's process. When its standard input closes, which happens however the
// caller exits, it kills the members and deletes the directory. The members cannot do that: they may all be paused or dead.
//
// Each line of its input lists the PIDs of the members that are alive.

import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { createPki } from "../common/pki/issuer.ts";
import { writePrivateFile } from "../lib/files/private-files.ts";
import { createScratchDir } from "../lib/files/scratch.ts";
import { readyPrefix } from "../observe/parent-link.ts";

const dayMs = 86_400_000;

let pids: readonly string[] = [];
// The caller may have exited already, and a supervisor may signal all processes at once.
process.stdout.on("error", () => {});
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(signal, () => {});
const scratch = createScratchDir(tmpdir());
const dir = scratch.path;
try {
  if (process.argv.includes("--tls")) await writeCertificates();
  console.log(`${readyPrefix}${dir}`);
  for await (const line of createInterface({ input: process.stdin })) pids = line.match(/\d+/g) ?? [];
} finally {
  for (const pid of pids) {
    try {
      process.kill(Number(pid), "SIGKILL");
    } catch {
      // A member that runs also sees its input close, and may have exited first.
    }
  }
  scratch[Symbol.dispose]();
}

async function writeCertificates(): Promise<void> {
  const [pki, nowMs] = [createPki(), Date.now()];
  const validity = { notBeforeMs: nowMs - dayMs, notAfterMs: nowMs + 365 * dayMs };
  const ca = await pki.createCa("etcdlike local cluster", validity);
  // With authentication, a common name would be taken for a user, and the JSON gateway would reject it.
  const leaf = await pki.issue(ca, { commonName: "", hosts: ["127.0.0.1", "localhost"], ...validity });
  for (const [name, pem] of Object.entries({ ca: ca.certPem, cert: leaf.certPem, key: leaf.keyPem }))
    writePrivateFile(join(dir, `${name}.pem`), pem);
}
