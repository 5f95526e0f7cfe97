// A name server for one test, and a mount namespace in which a process uses it. Needs root.
//
//   const dns = await startPrivateDns(t);
//   dns.server.addresses["m0.test"] = "127.0.0.1";
//   await startMember(t, { kind: "etcdlike", prefix: dns.prefix, flags });
//   dns.server.faults.set("m0.test", "silent");
//
// The server listens on port 53 of a loopback address of its own, so the test reaches the processes as usual.

import { randomInt } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { type NameServer, startNameServer } from "../../../node/network/discovery/testing/name-server.ts";

type EtcFile = "hosts" | "resolv.conf" | "nsswitch.conf";

export interface PrivateDns {
  readonly server: NameServer;
  /** A wrapper command that execs a command line in a mount namespace with the three files. */
  readonly prefix: readonly [string, ...string[]];
  /** Replaces a file in /etc, also for running processes. resolv.conf keeps its nameserver line. */
  write(file: EtcFile, text: string): void;
}

export async function startPrivateDns(t: TestContext): Promise<PrivateDns> {
  const host = `127.53.${randomInt(256)}.${randomInt(1, 255)}`;
  const server = await startNameServer({}, { host, port: 53, servesTcp: true });
  t.after(() => server.close());
  const etc = privateEtc(t);
  const write = (file: EtcFile, text: string): void =>
    etc.write(file, file === "resolv.conf" ? `nameserver ${host}\n${text}` : text);
  write("resolv.conf", "");
  return { server, prefix: etc.prefix, write };
}

/** Returns only the mount namespace, for a test that starts its own name servers and lists them in resolv.conf. */
export function privateEtc(t: TestContext): Omit<PrivateDns, "server"> {
  const dir = scratchDir(t);
  const write = (file: EtcFile, text: string): void => writeFileSync(join(dir, file), `${text}\n`);
  write("hosts", "127.0.0.1 localhost");
  write("resolv.conf", "");
  write("nsswitch.conf", "hosts: files dns");
  const script = `for f in hosts resolv.conf nsswitch.conf; do mount --bind "$0/$f" "/etc/$f" || exit; done; exec "$@"`;
  return { prefix: ["unshare", "--mount", "sh", "-c", script, dir], write };
}
