// The soak test's cluster: three members with the operator's settings, mTLS, authentication and a memory limit, each
// in a network namespace.
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { inspectorEnvironment } from "../e2e/support/live-memory.ts";
import { bundledProgram } from "../tools/bundle.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { type Member, start } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { type Link, Network } from "../tools/network.ts";
import { operatorVariables } from "../tools/operator-settings.ts";
import { Certificates } from "./certificates.ts";

export const memoryLimitMib = 256;
export const password = "soak-password";
export const inspectorPort = 9229;
const ports = { client: 2379, peer: 2380 };

export interface SoakMember {
  readonly name: string;
  readonly link: Link;
  readonly group: MemoryGroup;
  readonly dataDir: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly metricsUrl: string;
  /** Undefined while the member is stopped. */
  process: Member | undefined;
}

export interface ClusterOptions {
  /** The directory for data directories, certificates and logs. */
  readonly directory: string;
  readonly flags: readonly string[];
  /** Called when a member exits unexpectedly. */
  readonly onFailure: (error: Error) => void;
}

export class SoakCluster {
  readonly members: readonly SoakMember[];
  readonly certificates: Certificates;
  readonly #options: ClusterOptions;

  private constructor(members: readonly SoakMember[], certificates: Certificates, options: ClusterOptions) {
    this.members = members;
    this.certificates = certificates;
    this.#options = options;
  }

  /** Must run inside a separate network namespace. The user `apiserver` may read and write below /registry/. */
  static async start(options: ClusterOptions): Promise<SoakCluster> {
    const network = new Network();
    const members: SoakMember[] = [];
    for (const name of ["m1", "m2", "m3"]) {
      const link = await network.addLink();
      members.push({
        name,
        link,
        group: new MemoryGroup(memoryLimitMib * 2 ** 20),
        dataDir: join(options.directory, "data", name),
        clientUrl: `https://${link.address}:${ports.client}`,
        peerUrl: `https://${link.address}:${ports.peer}`,
        metricsUrl: `http://${link.address}:2381`,
        process: undefined,
      });
    }
    const certificates = await Certificates.create(join(options.directory, "data", "certificates"), {
      ...Object.fromEntries(members.map(({ name, link }) => [name, [link.address]])),
      root: [],
      apiserver: [],
    });
    const cluster = new SoakCluster(members, certificates, options);
    await Promise.all(members.map((member) => cluster.run(member, "new")));
    for (const command of [
      "user add root --no-password",
      "user grant-role root root",
      `user add apiserver:${password}`,
      "role add apiserver",
      "role grant-permission apiserver --prefix readwrite /registry/",
      "user grant-role apiserver apiserver",
      "auth enable",
    ]) {
      await cluster.etcdctl(members, command.split(" "));
    }
    return cluster;
  }

  get directory(): string {
    return this.#options.directory;
  }

  get clientUrls(): string[] {
    return this.members.map(({ clientUrl }) => clientUrl);
  }

  async run(member: SoakMember, state: "new" | "existing"): Promise<void> {
    const { name, link, clientUrl, peerUrl } = member;
    const started = await start({
      kind: "etcdlike",
      program: bundledProgram(),
      ports,
      dataDir: member.dataDir,
      prefix: [...member.group.prefix, ...link.prefix],
      env: { ...operatorVariables, ...inspectorEnvironment(inspectorPort, link.address) },
      flags: [
        ...[`--name=${name}`, `--initial-cluster-state=${state}`],
        `--initial-cluster=${this.members.map((one) => `${one.name}=${one.peerUrl}`).join(",")}`,
        ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
        ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
        `--listen-metrics-urls=${member.metricsUrl}`,
        ...this.certificates.memberFlags(name),
        ...this.#options.flags,
      ],
    });
    member.process = started;
    void started.exited.then((code) => {
      if (member.process === started) this.#options.onFailure(new Error(`${name} exited with ${code}`));
    });
  }

  /** Sends SIGKILL, and appends the process's output to NAME.log. */
  async kill(member: SoakMember): Promise<void> {
    const killed = member.process;
    if (killed === undefined) return;
    member.process = undefined;
    await killed.kill();
    appendFileSync(join(this.#options.directory, `${member.name}.log`), readFileSync(killed.logFile));
    await killed.stop();
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => this.kill(member)));
    for (const { group } of this.members) group.remove();
  }

  /** Runs etcdctl as root, and returns its output. Rejects if it fails. */
  etcdctl(members: readonly SoakMember[], args: readonly string[]): Promise<string> {
    const endpoints = members.map(({ clientUrl }) => clientUrl).join();
    const timeouts = ["--dial-timeout=10s", "--command-timeout=60s"];
    return etcdctl(endpoints, ...timeouts, ...this.certificates.clientFlags("root"), ...args);
  }

  /** Retries a command that the cluster rejects for a while after a fault, such as a membership change. */
  async etcdctlEventually(members: readonly SoakMember[], args: readonly string[]): Promise<string> {
    let cause: unknown;
    const attempt = () =>
      this.etcdctl(members, args).catch((error: unknown) => {
        cause = error;
        return undefined;
      });
    return eventually(attempt).catch(() => {
      throw new Error(`etcdctl ${args.join(" ")} keeps failing`, { cause });
    });
  }

  /** Resolves when every member serves linearizable reads. */
  async healthy(): Promise<void> {
    await this.etcdctlEventually(this.members, ["endpoint", "health"]);
  }

  /** Returns the member's ID in hex, and whether it is the leader. */
  async statusOf(member: SoakMember): Promise<{ readonly id: string; readonly isLeader: boolean }> {
    const text = await this.etcdctlEventually([member], ["endpoint", "status", "-w", "fields"]);
    const field = (name: string) =>
      BigInt(must(new RegExp(`"${name}" : (\\d+)`).exec(text)?.[1], "etcdctl prints the field", { name }));
    return { id: field("MemberID").toString(16), isLeader: field("Leader") === field("MemberID") };
  }

  others(member: SoakMember): SoakMember[] {
    return this.members.filter((other) => other !== member);
  }
}
