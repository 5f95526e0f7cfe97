// The test harness for TLS: generated certificates, members that use them, and clients.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { type IssuedPair, TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, type MemberKind, type MemberOptions, start } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";

const run = promisify(execFile);
const readyTimeoutMs = 90_000;

export interface TlsFixture {
  readonly dir: string;
  readonly ca: TestCa;
  readonly server: IssuedPair;
  readonly client: IssuedPair;
}

export async function createTlsFixture(t: TestContext): Promise<TlsFixture> {
  const dir = scratchDir(t);
  const ca = await TestCa.create(dir);
  return {
    dir,
    ca,
    server: await ca.issue({ name: "server", hosts: ["127.0.0.1"] }),
    client: await ca.issue({ name: "client" }),
  };
}

/** Returns the flags for mutual TLS on the client port and the peer port. */
export function secureFlags({
  ca,
  server,
}: {
  readonly ca: Pick<TestCa, "caFile">;
  readonly server: IssuedPair;
}): readonly string[] {
  return [
    ...["--cert-file", server.certFile, "--key-file", server.keyFile],
    ...["--trusted-ca-file", ca.caFile, "--client-cert-auth"],
    ...["--peer-cert-file", server.certFile, "--peer-key-file", server.keyFile],
    ...["--peer-trusted-ca-file", ca.caFile, "--peer-client-cert-auth"],
  ];
}

export interface SecureMember extends Member {
  /** Kills the member with SIGKILL, and restarts it with the same data and flags. */
  restart(): Promise<void>;
}

/** Starts a cluster on https URLs, which is stopped at the end of the test. */
export async function startSecure(
  t: TestContext,
  kinds: readonly MemberKind[],
  flagsOf: (i: number) => readonly string[],
): Promise<readonly SecureMember[]> {
  const ports = await Promise.all(kinds.map(() => freePorts()));
  const initial = ports.map(({ peer }, i) => `m${i}=https://127.0.0.1:${peer}`).join(",");
  const starting = kinds.map((kind, i) => {
    const { client, peer } = ports[i] as (typeof ports)[number];
    const clientUrl = `https://127.0.0.1:${client}`;
    const peerUrl = `https://127.0.0.1:${peer}`;
    return startRestartable(t, {
      kind,
      ports: { client, peer },
      readyTimeoutMs,
      flags: [
        ...["--name", `m${i}`, "--initial-cluster", initial],
        ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl],
        ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
        ...flagsOf(i),
      ],
    });
  });
  const started = await Promise.allSettled(starting);
  const members = started.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  for (const one of started) if (one.status === "rejected") throw one.reason;
  return members;
}

async function startRestartable(t: TestContext, options: MemberOptions): Promise<SecureMember> {
  const member = await start(options);
  const runs = [member];
  t.after(async () => {
    for (const run of runs) await run.kill();
    // Remove the files of the killed processes.
    for (const run of runs) await run.stop();
  });
  return {
    ...member,
    async restart() {
      for (const run of runs) await run.kill();
      runs.push(await start({ ...options, dataDir: member.dataDir }));
    },
  };
}

/** A client's certificate and trusted CA. */
export interface Identity {
  readonly ca?: string;
  readonly pair?: IssuedPair;
}

export function etcdctlAs(endpoint: string, { ca, pair }: Identity, ...argv: string[]): Promise<string> {
  const trust = ca === undefined ? ["--insecure-skip-tls-verify"] : ["--cacert", ca];
  const own = pair === undefined ? [] : ["--cert", pair.certFile, "--key", pair.keyFile];
  return etcdctl(endpoint, ...trust, ...own, ...argv);
}

/** etcdctl retries a rejected handshake until its deadline. */
export function expectRejected(endpoint: string, identity: Identity, what?: string): Promise<void> {
  return assert.rejects(etcdctlAs(endpoint, identity, "--command-timeout=3s", "get", "key"), Error, what);
}

/** Returns curl's output. Throws if curl fails. */
export async function curl(identity: Identity, ...argv: string[]): Promise<string> {
  const { ca, pair } = identity;
  const trust = ca === undefined ? ["--insecure"] : ["--cacert", ca];
  const own = pair === undefined ? [] : ["--cert", pair.certFile, "--key", pair.keyFile];
  const { stdout } = await run("curl", [
    "--silent",
    "--show-error",
    "--max-time",
    "20",
    ...trust,
    ...own,
    ...argv,
  ]);
  return stdout;
}
