// An isolated network for members and clients. Each host is a network namespace, attached to a bridge in this process's
// namespace. A host's link can emulate latency, packet loss and low bandwidth.
//
//   if (isOutside) await runInside({ namespaces: ["net"] }); // first thing in a suite's main.ts; takes root
//   const network = new Network();
//   const near = await network.addLink();
//   const far = await network.addLink({ roundTripMs: 100, lossPercent: 1, bytesPerSecond: 300_000 });
//   const member = await start({ kind: "etcdlike", host: near.address, prefix: near.prefix });
//   const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike"], hosts: [near, far] });
//   const client = spawn(far.prefix[0], [...far.prefix.slice(1), "etcdctl", "--endpoints", member.endpoint, ...]);
//   network.stop();
//
// The network has no route to the outside, so build and install tools before `runInside`. Everything disappears with
// the process that `runInside` started. Dropped packets are counted, so a test can prove that a fault took effect.

import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { setPriority, tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import type { Host } from "./cluster.ts";
import { debianTool } from "./debian.ts";

const bridge = "br0";
const prefix = "10.111.0";
const insideVariable = "ETCDLIKE_TEST_INSIDE";

/** True until `runInside` has started this program again. */
export const isOutside = process.env[insideVariable] === undefined;

/** A wrapper for a command, which then gets SIGKILL when its parent process exits for any reason. */
export const diesWithParent: readonly string[] = ["setpriv", "--pdeathsig", "KILL"];

/** Re-executes this program in new namespaces, and exits with its exit code. */
export async function runInside(options: {
  readonly namespaces: readonly ("net" | "mount")[];
}): Promise<never> {
  for (const tool of ["ip", "iptables", "wirefilter"]) await debianTool(tool);
  const unshare = [...diesWithParent, "unshare", ...options.namespaces.map((name) => `--${name}`)];
  const { status, error } = spawnSync(
    must(unshare[0], "a command has a program"),
    [...unshare.slice(1), process.execPath, ...process.execArgv, ...process.argv.slice(1)],
    { stdio: "inherit", env: { ...process.env, [insideVariable]: "1" } },
  );
  if (error !== undefined)
    console.error(`this suite needs setpriv and unshare of util-linux: ${error.message}`);
  exitProcess(status ?? 1);
}

/** The emulated conditions of a host's link, which apply in each direction. */
export interface Wire {
  /** Each direction is delayed by half of this time. */
  readonly roundTripMs?: number;
  readonly lossPercent?: number;
  readonly bytesPerSecond?: number;
  /** The queue size of a link with limited bandwidth. Packets that do not fit are dropped. */
  readonly queueBytes?: number;
}

/** One host, and its connection to the bridge. */
export class Link implements Host {
  readonly address: string;
  readonly prefix: readonly string[];
  /** The path of the host's network namespace. */
  readonly namespace: string;
  readonly #outside: string;

  constructor(address: string, holder: number, outside: string) {
    this.address = address;
    this.namespace = `/proc/${holder}/ns/net`;
    this.prefix = [...diesWithParent, "nsenter", `--net=${this.namespace}`];
    this.#outside = outside;
  }

  /** Brings the link up or down. */
  setUp(isUp: boolean): void {
    run("ip", ["link", "set", this.#outside, isUp ? "up" : "down"]);
  }

  remove(): void {
    run("ip", ["link", "del", this.#outside]);
  }

  /** Starts dropping all packets that this host receives from `from`. */
  dropFrom(from: Link): void {
    this.#inside("iptables", ["-A", "INPUT", "-s", from.address, "-j", "DROP"]);
  }

  /** Starts dropping this fraction of the packets that this host receives from `others`. */
  loseFrom(others: readonly Link[], share: number): void {
    for (const { address } of others) {
      const match = ["-m", "statistic", "--mode", "random", "--probability", String(share)];
      this.#inside("iptables", ["-A", "INPUT", "-s", address, ...match, "-j", "DROP"]);
    }
  }

  /** Removes this host's drop rules. Returns how many packets they dropped. */
  heal(): number {
    const dropped = this.droppedPackets;
    this.#inside("iptables", ["-F", "INPUT"]);
    return dropped;
  }

  get droppedPackets(): number {
    return this.#inside("iptables", ["-L", "INPUT", "-v", "-n", "-x"])
      .split("\n")
      .filter((line) => line.includes("DROP"))
      .reduce((sum, line) => sum + Number(line.trim().split(/\s+/)[0]), 0);
  }

  #inside(program: string, args: readonly string[]): string {
    return run(must(this.prefix[0], "a prefix has a program"), [...this.prefix.slice(1), program, ...args]);
  }
}

export class Network {
  readonly links: Link[] = [];
  readonly #holders: ChildProcess[] = [];
  readonly #scratch = mkdtempSync(join(tmpdir(), "network-test-"));

  constructor() {
    run("ip", ["link", "set", "lo", "up"]);
    run("ip", ["link", "add", bridge, "type", "bridge"]);
    run("ip", ["addr", "add", `${prefix}.254/24`, "dev", bridge]);
    run("ip", ["link", "set", bridge, "up"]);
  }

  /** Adds a host to the network. */
  async addLink(wire?: Wire): Promise<Link> {
    const number = this.links.length + 1;
    // cat keeps the namespace alive. It exits when its stdin closes, that is, when this process exits for any reason.
    const holder = spawn("unshare", ["--net", "cat"], { stdio: ["pipe", "ignore", "ignore"] });
    this.#holders.push(holder);
    const pid = must(holder.pid, "a started process has an id");
    const ownNamespace = run("readlink", ["/proc/self/ns/net"]);
    const isInside = () => run("readlink", [`/proc/${pid}/ns/net`]) !== ownNamespace;
    await eventually("a new network namespace, which needs root", isInside, setupTimeoutMs);
    const [outside, inside] = [`v${number}`, `e${number}`];
    const link = new Link(`${prefix}.${number}`, pid, outside);
    if (wire === undefined) run("ip", ["link", "add", outside, "type", "veth", "peer", "name", inside]);
    else await this.#startWirefilter(wire, outside, inside);
    run("ip", ["link", "set", inside, "netns", String(pid)]);
    run("ip", ["link", "set", outside, "master", bridge]);
    link.setUp(true);
    const enter = [`--net=/proc/${pid}/ns/net`, "ip"];
    run("nsenter", [...enter, "link", "set", "lo", "up"]);
    run("nsenter", [...enter, "addr", "add", `${link.address}/24`, "dev", inside]);
    run("nsenter", [...enter, "link", "set", inside, "up"]);
    this.links.push(link);
    return link;
  }

  stop(): void {
    for (const link of this.links) link.remove();
    for (const holder of this.#holders) holder.kill("SIGKILL");
    run("ip", ["link", "del", bridge]);
    rmSync(this.#scratch, { recursive: true, force: true });
  }

  /** Creates two TAP devices, and a wirefilter process that forwards the packets between them. */
  async #startWirefilter(wire: Wire, outside: string, inside: string): Promise<void> {
    // wirefilter separates its two ends with a colon, so the URL of one end is passed in a file.
    const end = join(this.#scratch, inside);
    writeFileSync(end, `tap://${inside}\n`);
    const options = [
      ...["-v", `${end}:tap://${outside}`, "-d", String((wire.roundTripMs ?? 0) / 2)],
      ...(wire.lossPercent === undefined ? [] : ["-l", String(wire.lossPercent)]),
      ...(wire.bytesPerSecond === undefined ? [] : ["-b", String(wire.bytesPerSecond)]),
      ...(wire.queueBytes === undefined ? [] : ["-c", String(wire.queueBytes)]),
    ];
    // wirefilter exits when its stdin closes, that is, when this process exits.
    const wirefilter = spawn("wirefilter", options, { stdio: ["pipe", "ignore", "ignore"] });
    this.#holders.push(wirefilter);
    setPriority(must(wirefilter.pid, "a started process has an id"), wirePriority);
    for (const device of [outside, inside]) {
      await eventually(`wirefilter creates the device ${device}`, () => deviceExists(device), setupTimeoutMs);
      run("ip", ["link", "set", device, "txqueuelen", String(wireQueuePackets)]);
    }
  }
}

/** The transmit queue must hold a sender's burst. An overflow would cause unintended packet loss. */
const wireQueuePackets = 10_000;
/** wirefilter runs at a high priority, because waiting for the CPU would slow the link down. */
const wirePriority = -10;
const setupTimeoutMs = 5_000;

function deviceExists(device: string): boolean {
  return spawnSync("ip", ["link", "show", "dev", device], { stdio: "ignore" }).status === 0;
}

function run(program: string, args: readonly string[]): string {
  return execFileSync(program, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}
