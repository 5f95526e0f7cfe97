// A cluster as the operator runs it, with each member in a container that has a CPU limit.
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ChannelCredentials, credentials } from "@grpc/grpc-js";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import { TestClient } from "../conformance/client.ts";
import type { InputMessage, Message } from "../conformance/messages.ts";
import { Container } from "../tools/container.ts";
import { loopback, type Member, start } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";
import type { Contender } from "./contenders.ts";

export interface Pod {
  readonly name: string;
  readonly container: Container;
  readonly ports: Member["ports"];
  readonly endpoint: string;
  readonly metricsUrl: string;
  client: TestClient;
  /** Undefined until the member serves clients, and from when it is told to stop. */
  process: Member | undefined;
}

export const memoryBytes = 512 * 1024 * 1024;
/** The time that the operator's startup probe allows. */
const startTimeoutMs = 600_000;
/** etcd gets the operator's corruption checks too. */
const checks = { ETCD_CORRUPT_CHECK_TIME: "6h", ETCD_FEATURE_GATES: "CompactHashCheck=true" };

export class LimitedCluster {
  readonly pods: Pod[] = [];
  /** The gRPC headers of every request, which hold a token once authentication is enabled. */
  metadata: Record<string, string> = {};
  readonly #contender: Contender;
  readonly #processes: Member[] = [];
  #tlsFlags: readonly string[] = [];
  #channel: ChannelCredentials | undefined;
  directory = "";
  caFile = "";

  constructor(contender: Contender) {
    this.#contender = contender;
  }

  /** Creates the certificates and the containers, and starts no member. */
  async prepare({ size, millicores }: { readonly size: number; readonly millicores: number }): Promise<void> {
    this.directory = await mkdtemp(join(tmpdir(), "cpu-limit-test-"));
    const ca = await TestCa.create(this.directory);
    const { certFile, keyFile } = await ca.issue({ name: "member", hosts: [loopback, "localhost"] });
    this.caFile = ca.caFile;
    this.#channel = credentials.createSsl(await readFile(ca.caFile));
    this.#tlsFlags = [
      ...["", "peer-"].flatMap((side) => [`--${side}cert-file=${certFile}`, `--${side}key-file=${keyFile}`]),
      ...[`--peer-trusted-ca-file=${ca.caFile}`, "--peer-client-cert-auth"],
      ...["--peer-cert-allowed-hostname=localhost", "--peer-skip-client-san-verification"],
    ];
    for (let i = 0; i < size; i++) {
      const ports = await freePorts();
      const endpoint = `localhost:${ports.client}`;
      this.pods.push({
        ...{ name: `m${i}`, ports, endpoint, process: undefined },
        metricsUrl: `http://${loopback}:${(await freePorts()).client}`,
        container: new Container({ millicores, memoryBytes }),
        client: this.connect({ endpoint }),
      });
    }
  }

  connect({ endpoint }: Pick<Pod, "endpoint">): TestClient {
    return new TestClient(endpoint, 60_000, this.#channel);
  }

  /** Starts a member, and resolves to the seconds until it serves clients. */
  async run(pod: Pod): Promise<number> {
    const { name, ports } = pod;
    const url = (port: number) => `https://${loopback}:${port}`;
    const flags = [
      ...[`--name=${name}`, `--listen-metrics-urls=${pod.metricsUrl}`, ...this.#tlsFlags],
      `--initial-cluster=${this.pods.map((one) => `${one.name}=${url(one.ports.peer)}`).join()}`,
      ...["listen-client", "advertise-client"].map((flag) => `--${flag}-urls=${url(ports.client)}`),
      ...["listen-peer", "initial-advertise-peer"].map((flag) => `--${flag}-urls=${url(ports.peer)}`),
    ];
    pod.process = await start({
      ...{ ...this.#contender, ports, flags, env: { ...checks, ...this.#contender.env } },
      dataDir: join(this.directory, name),
      prefix: pod.container.prefix,
      readyTimeoutMs: startTimeoutMs,
    });
    this.#processes.push(pod.process);
    // The old client would first wait for its reconnection backoff.
    pod.client.close();
    pod.client = this.connect(pod);
    return pod.process.readyMs / 1000;
  }

  /** `stop` sends SIGTERM, and `kill` SIGKILL. */
  async end(pod: Pod, how: "stop" | "kill"): Promise<void> {
    const { process } = pod;
    pod.process = undefined;
    await process?.[how]();
  }

  /** Repeats a request until it succeeds. */
  call(pod: Pod, method: string, request: InputMessage = {}): Promise<Message> {
    return eventually(`${method} succeeds on ${pod.name}`, async () => {
      const outcome = await pod.client.call(method, request, this.metadata);
      return outcome.ok && outcome.response;
    });
  }

  leader(): Promise<{ readonly pod: Pod; readonly term: number }> {
    return eventually("there is a leader", async () => {
      for (const pod of this.pods) {
        const { leader, header, raftTerm } = await this.call(pod, "Status");
        if (leader === (header as Message)["member_id"]) return { pod, term: Number(raftTerm) };
      }
      return undefined;
    });
  }

  async remove(): Promise<void> {
    await Promise.all(this.#processes.map((process) => process.kill()));
    await Promise.all(this.#processes.map((process) => process.stop()));
    for (const { client, container } of this.pods) {
      client.close();
      container.remove();
    }
    await rm(this.directory, { recursive: true, force: true });
  }
}
