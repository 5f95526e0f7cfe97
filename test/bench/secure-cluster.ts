// Three new members with mTLS for clients and peers.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import { loopback, type Member, type MemberOptions, start } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";

export interface SecureCluster {
  readonly members: readonly Member[];
  readonly ca: TestCa;
  readonly files: { readonly caFile: string; readonly certFile: string; readonly keyFile: string };
  /** `files` as the flags of etcdctl and of the load generators. */
  readonly clientFlags: readonly string[];
}

/** Starts a cluster, runs `work`, and removes the cluster. */
export async function withSecureCluster<T>(
  options: MemberOptions,
  work: (cluster: SecureCluster) => Promise<T>,
): Promise<T> {
  const dir = await mkdtemp(join(tmpdir(), "production-test-"));
  const ca = await TestCa.create(dir);
  const { caFile } = ca;
  const { certFile, keyFile } = await ca.issue({ name: "member", hosts: [loopback] });
  const tlsFlags = ["", "peer-"].flatMap((side) => [
    ...[`--${side}cert-file=${certFile}`, `--${side}key-file=${keyFile}`],
    ...[`--${side}trusted-ca-file=${caFile}`, `--${side}client-cert-auth`],
  ]);
  const started = await startMembers({ ...options, flags: [...tlsFlags, ...(options.flags ?? [])] });
  const members = started.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  try {
    for (const one of started) if (one.status === "rejected") throw one.reason;
    const clientFlags = [`--cacert=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`];
    return await work({ members, ca, files: { caFile, certFile, keyFile }, clientFlags });
  } finally {
    await Promise.all(members.map((member) => member.kill()));
    await Promise.all(members.map((member) => member.stop()));
    await rm(dir, { recursive: true, force: true });
  }
}

async function startMembers(options: MemberOptions) {
  const allPorts = [await freePorts(), await freePorts(), await freePorts()];
  const initialCluster = allPorts.map(({ peer }, i) => `m${i}=${urlOf(peer)}`).join(",");
  return Promise.allSettled(
    allPorts.map((ports, i) => {
      const flags = [
        ...[`--name=m${i}`, `--initial-cluster=${initialCluster}`, ...(options.flags ?? [])],
        ...["listen-client", "advertise-client"].map((name) => `--${name}-urls=${urlOf(ports.client)}`),
        ...["listen-peer", "initial-advertise-peer"].map((name) => `--${name}-urls=${urlOf(ports.peer)}`),
      ];
      return start({ ...options, ports, flags });
    }),
  );
}

function urlOf(port: number): string {
  return `https://${loopback}:${port}`;
}
