// The implementation of `startCluster`. It talks to the members over HTTP, so that the caller needs no gRPC library.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { extname, join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Child, memberArgv, withFreePorts } from "./child.ts";
import { checkOptions, clusterRules } from "./options.ts";
import type { Cluster, ClusterMember, ClusterOptions } from "./types.ts";

const pollIntervalMs = 50;
const requestTimeoutMs = 30_000;

/** What the members of one cluster share. */
interface Group {
  readonly options: ClusterOptions;
  readonly members: LocalMember[];
  readonly keeper: Child;
  isStopped: boolean;
  /** The first exit that the caller did not ask for. */
  failure?: Error;
}

export async function launchCluster(options: ClusterOptions): Promise<Cluster> {
  checkOptions(options, clusterRules);
  const extension = extname(import.meta.url) === ".ts" ? "ts" : "js";
  const program = fileURLToPath(new URL(`keeper-process.${extension}`, import.meta.url).href);
  return withFreePorts(2 * (options.size ?? 3), async (ports) => {
    const keeper = new Child([program, ...(options.tls ? ["--tls"] : [])]);
    // The keeper's exit is reported by `stop`.
    keeper.process.stdin.on("error", () => {});
    const group: Group = { options, members: [], keeper, isStopped: false };
    // Without the keeper's lock, another process would remove the members' directory as abandoned.
    void keeper.closed.then(() => Promise.all(group.members.map((member) => member.kill())));
    return bootstrap(group, ports).catch(async (error: unknown) => {
      await stopAll(group);
      throw error;
    });
  });
}

async function bootstrap(group: Group, ports: readonly number[]): Promise<Cluster> {
  const { options, members, keeper } = group;
  const dir = await keeper.ready("the cluster's keeper");
  const [ca, cert, key] = [join(dir, "ca.pem"), join(dir, "cert.pem"), join(dir, "key.pem")];
  const read = (path: string) => readFileSync(path, "utf8");
  const tls = options.tls ? { ca: read(ca), cert: read(cert), key: read(key) } : undefined;
  const tlsFlags = [`trusted-ca-file=${ca}`, `cert-file=${cert}`, `key-file=${key}`, "client-cert-auth"];
  const url = (index: number) => `${tls ? "https" : "http"}://127.0.0.1:${ports[index]}`;
  const plans = Array.from({ length: ports.length / 2 }, (_, i) => {
    const name = `m${i + 1}`;
    return { name, dataDir: join(dir, name), clientUrl: url(2 * i), peerUrl: url(2 * i + 1) };
  });
  const flags = [
    `--initial-cluster=${plans.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`,
    ...(tls ? tlsFlags.flatMap((flag) => [`--${flag}`, `--peer-${flag}`]) : []),
    ...(options.flags ?? []),
  ];
  for (const plan of plans) {
    // grpc-js cannot use TLS with an IP address, which Node rejects as a server name.
    const endpoint = tls ? plan.clientUrl.replace("127.0.0.1", "localhost") : plan.clientUrl;
    members.push(new LocalMember(group, plan.name, endpoint, [...memberArgv(plan), ...flags]));
  }
  reportPids(group);
  await Promise.all(members.map((member) => member.ready()));

  const endpoints = members.map(({ endpoint }) => endpoint);
  const auth = options.auth ? { username: "root", password: randomBytes(16).toString("hex") } : undefined;
  if (auth !== undefined) {
    const post = (path: string, body: object) => send(`${url(0)}/v3/auth/${path}`, tls, body);
    await post("user/add", { name: "root", password: auth.password });
    await post("role/add", { name: "root" });
    await post("user/grant", { user: "root", role: "root" });
    await post("enable", {});
  }
  const env = {
    ETCDCTL_ENDPOINTS: endpoints.join(),
    ...(tls && { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key }),
    ...(auth && { ETCDCTL_USER: auth.username, ETCDCTL_PASSWORD: auth.password }),
  };
  const leader = (timeoutMs = 30_000) => leaderOf(group, tls, timeoutMs);
  const stop = async () => {
    await stopAll(group);
    if (group.failure !== undefined) throw group.failure;
    if (keeper.process.exitCode !== 0) throw keeper.failure("the cluster's keeper");
  };
  return { endpoints, members: [...members], tls, auth, env, leader, stop, [Symbol.asyncDispose]: stop };
}

async function stopAll(group: Group): Promise<void> {
  group.isStopped = true;
  await Promise.all(group.members.map((member) => member.kill()));
  group.keeper.process.stdin.end();
  await group.keeper.end();
}

function reportPids({ keeper, members }: Group): void {
  keeper.process.stdin.write(`${members.map(({ pid }) => pid).join(" ")}\n`);
}

const isMajority = (count: number, { members }: Group) => count > members.length / 2;

class LocalMember implements ClusterMember {
  readonly name: string;
  readonly endpoint: string;
  state: ClusterMember["state"] = "running";
  readonly #group: Group;
  readonly #argv: readonly string[];
  #child: Child;

  constructor(group: Group, name: string, endpoint: string, argv: readonly string[]) {
    [this.#group, this.name, this.endpoint, this.#argv] = [group, name, endpoint, argv];
    this.#child = this.#spawn();
  }

  /** Undefined once the process has exited. */
  get pid(): number | undefined {
    const { pid, exitCode, signalCode } = this.#child.process;
    return (exitCode ?? signalCode) === null ? pid : undefined;
  }

  async ready(): Promise<void> {
    await this.#child.ready(this.name, this.#group.options.startTimeoutMs);
  }

  kill(): Promise<void> {
    return this.#end("SIGKILL");
  }

  pause(): void {
    this.#signal("SIGSTOP", "paused");
  }

  resume(): void {
    this.#signal("SIGCONT", "running");
  }

  async restart(): Promise<void> {
    const [group, previous] = [this.#group, this.#child];
    await this.#end("SIGTERM", "SIGCONT");
    if (group.isStopped) throw new Error(`${this.name} cannot restart, because the cluster is stopped`);
    // Of several concurrent restarts, the first starts the process.
    if (this.#child === previous) {
      [this.#child, this.state] = [this.#spawn(), "running"];
      reportPids(group);
    }
    if (isMajority(group.members.filter(({ state }) => state === "running").length, group))
      await this.ready();
  }

  #spawn(): Child {
    const group = this.#group;
    const child = new Child(this.#argv, (line) => group.options.onLog?.(line, this.name));
    void child.closed.then(() => {
      if (this.state !== "stopped") group.failure ??= child.failure(this.name);
      this.state = "stopped";
      reportPids(group);
    });
    return child;
  }

  #end(...signals: readonly NodeJS.Signals[]): Promise<void> {
    this.state = "stopped";
    return this.#child.end(...signals);
  }

  #signal(signal: NodeJS.Signals, state: ClusterMember["state"]): void {
    if (this.state === "stopped") throw new Error(`${this.name} is stopped; restart it first`);
    this.#child.process.kill(signal);
    this.state = state;
  }
}

/** Reads the metrics, because a status request needs a token, and a login needs a leader. */
async function leaderOf(group: Group, tls: Cluster["tls"], timeoutMs: number): Promise<ClusterMember> {
  const stop = AbortSignal.timeout(timeoutMs);
  while (!stop.aborted && !group.isStopped) {
    const running = group.members.filter(({ state }) => state === "running");
    const signal = AbortSignal.timeout(Math.min(timeoutMs, 2_000));
    const metrics = await Promise.all(
      running.map(({ endpoint }) => send(`${endpoint}/metrics`, tls, undefined, signal).catch(() => "")),
    );
    const having = (name: string) => running.filter((_, i) => metrics[i]?.includes(`\n${name} 1\n`));
    // A leader that has just been resumed does not know yet that it has been replaced.
    const [leader, rival] = having("etcd_server_is_leader");
    if (leader && !rival && isMajority(having("etcd_server_has_leader").length, group)) return leader;
    await sleep(pollIntervalMs);
  }
  const states = group.members.map(({ name, state }) => `${name} is ${state}`).join(", ");
  throw new Error(`the cluster has no leader${group.isStopped ? "" : ` after ${timeoutMs} ms`}: ${states}`);
}

/** Sends a POST, or a GET without `body`, and returns the response's text. Rejects unless the status is 200. */
async function send(
  url: string,
  tls: Cluster["tls"],
  body: object | undefined,
  signal = AbortSignal.timeout(requestTimeoutMs),
): Promise<string> {
  const request = (tls ? https : http).request(url, {
    ...tls,
    method: body ? "POST" : "GET",
    agent: false,
    signal,
  });
  const [response] = (await once(request.end(JSON.stringify(body)), "response")) as [http.IncomingMessage];
  // A later error also fails the response.
  request.on("error", () => {});
  const result = await text(response);
  if (response.statusCode !== 200) throw new Error(`${url} responded with ${response.statusCode}: ${result}`);
  return result;
}
