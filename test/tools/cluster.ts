// Starts and stops a cluster of etcdlike members, etcd members or both, on loopback. A member keeps its name, ports and
// data directory across kills and restarts, even when it switches between etcd and etcdlike.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../../node/lib/assert.ts";
import type { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import { loopback, type Member, type MemberKind, type MemberOptions, start } from "./member.ts";
import { freePorts } from "./ports.ts";

export interface ClusterOptions {
  /** One entry per member. */
  readonly kinds: readonly MemberKind[];
  /** As in MemberOptions. */
  readonly tool?: string | undefined;
  /** As in MemberOptions. */
  readonly program?: string | undefined;
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** True for mTLS with clients and between peers, on loopback only. `Cluster.tls` has the certificates. */
  readonly isSecure?: boolean;
  /** As in MemberOptions. */
  readonly readyTimeoutMs?: number;
  /** Whether etcd members run with ETCD_VERIFY=all, which is the default. Benchmarks turn it off. */
  readonly isVerified?: boolean;
  /** The host of each member. The default is loopback. */
  readonly hosts?: readonly Host[];
  /** Called before a member first starts, when its data directory does not exist yet. */
  readonly onReserved?: (member: ClusterMember) => Promise<void>;
}

export interface Host {
  readonly address: string;
  /** A wrapper command that execs the member's command line. */
  readonly prefix: readonly string[];
}

export interface ClusterTls {
  readonly ca: TestCa;
  /** The certificate of every member, which clients can also use. */
  readonly files: { readonly caFile: string; readonly certFile: string; readonly keyFile: string };
  /** `files` as the flags of etcdctl and of the load generators. */
  readonly clientFlags: readonly string[];
}

const thisHost: Host = { address: loopback, prefix: [] };

type Ports = Member["ports"];

export interface ClusterMember {
  readonly name: string;
  /** The kind of process that is started next. */
  kind: MemberKind;
  /** As in MemberOptions, for the process that is started next. */
  program: string | undefined;
  readonly ports: Ports;
  readonly dataDir: string;
  readonly host: Host;
  readonly peerUrl: string;
  /** Undefined while the member is stopped. */
  process: Member | undefined;
}

const verified = { ETCD_VERIFY: "all" };
/** An election among members on a busy machine takes a while. */
const readyTimeoutMs = 90_000;

export class Cluster {
  /** The initial members in the order of `kinds`, followed by those that joined later. */
  readonly members: ClusterMember[] = [];
  readonly #options: ClusterOptions;
  readonly #scratch: string;
  /** Every process that was ever started, so that `stop` can remove their temporary directories. */
  readonly #processes: Member[] = [];
  /** The value of `--initial-cluster` for the initial members. */
  #initialCluster = "";
  /** A counter for member names, so that no name is used twice. */
  #nameCount = 0;
  #tls: ClusterTls | undefined;

  private constructor(options: ClusterOptions, scratch: string) {
    this.#options = options;
    this.#scratch = scratch;
  }

  /** Resolves when every member serves clients. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const scratch = await mkdtemp(join(tmpdir(), "cluster-test-"));
    const cluster = new Cluster(options, scratch);
    try {
      if (options.isSecure) cluster.#tls = await createTls(scratch);
      for (const [i, kind] of options.kinds.entries()) await cluster.reserve(kind, options.hosts?.[i]);
      cluster.#initialCluster = cluster.#initialClusterText();
      const started = await Promise.allSettled(cluster.members.map((member) => cluster.run(member, "new")));
      const failed = started.find((result) => result.status === "rejected");
      if (failed !== undefined) throw failed.reason;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** Throws unless the cluster was started with `isSecure`. */
  get tls(): ClusterTls {
    return must(this.#tls, "the cluster has TLS");
  }

  /** The processes of the members that are not stopped. */
  get processes(): readonly Member[] {
    return this.members.flatMap(({ process }) => process ?? []);
  }

  member(i: number): ClusterMember {
    return must(this.members[i], "the cluster has the member", { i });
  }

  /** Reserves a name and ports for another member. To start the member, add it to the cluster and call `run`. */
  async reserve(kind: MemberKind, host: Host = thisHost): Promise<ClusterMember> {
    const name = `m${this.#nameCount++}`;
    const ports = await freePorts();
    const member: ClusterMember = {
      name,
      kind,
      program: this.#options.program,
      ports,
      dataDir: join(this.#scratch, name),
      host,
      peerUrl: `${this.#scheme}://${host.address}:${ports.peer}`,
      process: undefined,
    };
    this.members.push(member);
    await this.#options.onReserved?.(member);
    return member;
  }

  /** Starts a member, or starts it again. `flags` come after those of the cluster. */
  async run(
    member: ClusterMember,
    state: "new" | "existing",
    flags: readonly string[] = [],
    until: Pick<MemberOptions, "readyText"> = {},
  ): Promise<Member> {
    const initialCluster = state === "new" ? this.#initialCluster : this.#initialClusterText();
    const process = await start({
      ...until,
      kind: member.kind,
      tool: this.#options.tool ?? "etcd",
      program: member.program,
      ports: member.ports,
      dataDir: member.dataDir,
      readyTimeoutMs: this.#options.readyTimeoutMs ?? readyTimeoutMs,
      host: member.host.address,
      prefix: member.host.prefix,
      scheme: this.#scheme,
      env: {
        ...(member.kind === "etcd" && this.#options.isVerified !== false && verified),
        ...this.#options.env,
      },
      flags: [
        ...["--name", member.name, "--initial-cluster", initialCluster],
        ...["--initial-cluster-state", state],
        ...(this.#tls === undefined ? [] : memberFlagsOf(this.#tls)),
        ...(this.#options.flags ?? []),
        ...flags,
      ],
    });
    member.process = process;
    this.#processes.push(process);
    return process;
  }

  /** Sends SIGKILL. The data directory is kept. */
  async kill(member: ClusterMember): Promise<void> {
    const { process } = member;
    member.process = undefined;
    await process?.kill();
  }

  /** Sends SIGTERM. The data directory is kept. */
  async end(member: ClusterMember): Promise<void> {
    const { process } = member;
    member.process = undefined;
    await process?.stop();
  }

  /** Drops a removed member, so that it is no longer listed in `--initial-cluster` when members join. */
  forget(member: ClusterMember): void {
    this.members.splice(this.members.indexOf(member), 1);
  }

  async stop(): Promise<void> {
    // A graceful shutdown could wait for a quorum that is already gone, so the members are killed.
    await Promise.all(this.#processes.map((process) => process.kill()));
    await Promise.all(this.#processes.map((process) => process.stop()));
    await rm(this.#scratch, { recursive: true, force: true });
  }

  get #scheme() {
    return this.#tls === undefined ? "http" : "https";
  }

  #initialClusterText(): string {
    return this.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  }
}

async function createTls(directory: string): Promise<ClusterTls> {
  // Most tests need no certificates, and the library is slow to load.
  const { TestCa } = await import("../../node/network/tls/testing/test-ca.ts");
  const ca = await TestCa.create(directory);
  const { caFile } = ca;
  const { certFile, keyFile } = await ca.issue({ name: "member", hosts: [loopback, "localhost"] });
  const clientFlags = [`--cacert=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`];
  return { ca, files: { caFile, certFile, keyFile }, clientFlags };
}

function memberFlagsOf({ files }: ClusterTls): string[] {
  return ["", "peer-"].flatMap((side) => [
    ...[`--${side}cert-file=${files.certFile}`, `--${side}key-file=${files.keyFile}`],
    ...[`--${side}trusted-ca-file=${files.caFile}`, `--${side}client-cert-auth`],
  ]);
}
