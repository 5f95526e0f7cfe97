// Access control. For each restrictive setting, callers with every certificate variant probe every listener of a real
// etcd and of the member under test. Each difference must be listed with its reason in differences.ts.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { loopback, type Member, type MemberKind, start } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { type Caller, type Certificates, createCertificates } from "./callers.ts";
import { reasonFor } from "./differences.ts";
import { trustedPeers } from "./outgoing.ts";
import { type Address, type Listener, type ProbeName, probes, type Verdict } from "./probes.ts";
import { clientSettings, outgoingSettings, type ProbeCase, peerSettings, type Setting } from "./settings.ts";

const readyTimeoutMs = 60_000;
const concurrentProbes = 8;
/** Concurrent members per implementation. A starting member leaves the CPU idle half of the time. */
const concurrentMembers = 2;

type Ports = Readonly<Record<Listener, number>>;

export async function runGuards(
  subjectKind: MemberKind,
  report: (ok: boolean, name: string) => void,
  only?: string,
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "guards-test-"));
  try {
    const files = await createCertificates(dir);
    const wanted = (name: string | undefined): boolean => only === undefined || name?.includes(only) === true;
    const members = pairs().filter(({ client, peer }) => wanted(client?.name) || wanted(peer?.name));
    const outgoing = outgoingSettings.filter(({ name }) => wanted(name));
    const runs: readonly ((kind: MemberKind) => Promise<Verdicts>)[] = [
      ...members.map((sides) => (kind: MemberKind) => verdictsOf(kind, sides, files)),
      ...outgoing.map((setting) => (kind: MemberKind) => trustedPeers(kind, setting, files)),
    ];
    const next = runs[Symbol.iterator]();
    const worker = async (): Promise<void> => {
      for (const run of next) {
        const [expected, got] = await Promise.all([run("etcd"), run(subjectKind)]);
        compare(expected, got, report);
      }
    };
    await Promise.all(Array.from({ length: concurrentMembers }, worker));
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

type Verdicts = ReadonlyMap<string, Verdict | "not started" | "not asked">;

function compare(expected: Verdicts, got: Verdicts, report: (ok: boolean, name: string) => void): void {
  const counts = new Map<string, { in: number; all: number }>();
  for (const [cell, verdict] of expected) {
    const [setting = ""] = cell.split(": ");
    const here = got.get(cell) ?? "not started";
    const isNamed = here !== verdict && reasonFor(cell) !== undefined;
    if (here !== verdict && !isNamed) report(false, `${cell} is ${here}, with etcd ${verdict}`);
    const { in: before, all } = counts.get(setting) ?? { in: 0, all: 0 };
    counts.set(setting, { in: before + (verdict === "in" ? 1 : 0), all: all + 1 });
    // A setting with which etcd cannot start tests nothing.
    if (verdict === "not started") report(false, `${setting}: etcd does not start`);
  }
  for (const [setting, { in: inside, all }] of counts)
    report(true, `${setting}: ${inside} of ${all} are let in`);
}

/** One member tests one client setting and one peer setting together. */
interface Sides {
  readonly client: Setting | undefined;
  readonly peer: Setting | undefined;
}

/** File settings never share a member with flag settings, because a configuration file overrides all flags. */
function pairs(): readonly Sides[] {
  return [true, false].flatMap((isInFile) => {
    const [clients, peers] = [clientSettings, peerSettings].map((all) =>
      all.filter(({ file }) => (file !== undefined) === isInFile),
    ) as [Setting[], Setting[]];
    const count = Math.max(clients.length, peers.length);
    return Array.from({ length: count }, (_, i) => ({ client: clients[i], peer: peers[i] }));
  });
}

/** Returns the results by cell name, which is "setting: caller at probe". */
async function verdictsOf(kind: MemberKind, sides: Sides, files: Certificates): Promise<Verdicts> {
  const verdicts = new Map<string, Verdict | "not started">();
  const { client: clientPort, peer: peerPort } = await freePorts();
  const { client: httpPort, peer: metricsPort } = await freePorts();
  const isSplit = sides.client?.isSplit === true;
  const ports: Ports = {
    client: clientPort,
    peer: peerPort,
    http: isSplit ? httpPort : clientPort,
    metrics: metricsPort,
  };
  const settings = [sides.client, sides.peer].filter((setting) => setting !== undefined);
  let member: Member;
  try {
    member = await startMember(kind, sides, ports, files);
  } catch {
    for (const { name } of settings) verdicts.set(`${name}: it`, "not started");
    return verdicts;
  }
  try {
    const cases = settings.flatMap((setting) =>
      casesOf(setting, setting === sides.peer, files.callers).map((probeCase) => ({
        setting,
        visit: probeCase,
      })),
    );
    const next = cases[Symbol.iterator]();
    const worker = async (): Promise<void> => {
      for (const { setting, visit: probeCase } of next) {
        const [listener, send] = probes[probeCase.probe];
        const caller = files.callers.find(({ name }) => name === probeCase.caller) as Caller;
        const address = addressOf(setting, ports[listener], member);
        const isSecure = !["http", "unix"].includes(setting.scheme ?? "https");
        const verdict = await send({ isSecure, ...probeCase, address, caller });
        verdicts.set(`${setting.name}: ${probeCase.as ?? probeCase.caller} at ${probeCase.probe}`, verdict);
      }
    };
    await Promise.all(Array.from({ length: concurrentProbes }, worker));
  } finally {
    await member.kill();
    await member.stop();
  }
  return verdicts;
}

/** A Unix socket is a file in the member's working directory, named after the host and port of its URL. */
const socketName = (port: number): string => `m:${port}`;

function urlOf({ scheme, isIpv6 }: Setting, port: number): string {
  if (scheme?.startsWith("unix") === true) return `${scheme}://${socketName(port)}`;
  return `${scheme ?? "https"}://${isIpv6 === true ? "[::1]" : loopback}:${port}`;
}

function addressOf({ scheme, isIpv6 }: Setting, port: number, { logFile }: Member): Address {
  if (scheme?.startsWith("unix") === true) return { path: join(dirname(logFile), socketName(port)) };
  return { host: isIpv6 === true ? "::1" : loopback, port };
}

const unguarded: Setting = { name: "", scheme: "http" };

async function startMember(
  kind: MemberKind,
  { client, peer }: Sides,
  ports: Ports,
  files: Certificates,
): Promise<Member> {
  const clientUrl = urlOf(client ?? unguarded, ports.client);
  const peerUrl = urlOf(peer ?? unguarded, ports.peer);
  const flags = {
    "listen-client-urls": clientUrl,
    "advertise-client-urls": clientUrl,
    "listen-metrics-urls": urlOf(client ?? unguarded, ports.metrics),
    "listen-peer-urls": peerUrl,
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": `default=${peerUrl}`,
    ...(client?.isSplit === true ? { "listen-client-http-urls": urlOf(client, ports.http) } : {}),
  };
  const options = { kind, ports, readyTimeoutMs };
  if (client?.file === undefined && peer?.file === undefined) {
    const all = { ...flags, ...client?.flags?.(files), ...peer?.flags?.(files) };
    return start({ ...options, flags: Object.entries(all).map(([name, value]) => `--${name}=${value}`) });
  }
  const dataDir = await mkdtemp(join(dirname(files.root), "data-"));
  const configFile = `${dataDir}.json`;
  const keys = { "data-dir": dataDir, ...flags, ...client?.file?.(files), ...peer?.file?.(files) };
  await writeFile(configFile, JSON.stringify(keys));
  return start({ ...options, dataDir, flags: ["--config-file", configFile] });
}

/** These callers send every probe. The others send only `probesForAllCallers`, one for each kind of listener. */
const callersForAllProbes: readonly string[] = [
  "nobody",
  "right",
  "revoked",
  "stranger",
  "other-address",
  "host-as-name-with-address",
];
const probesForAllCallers: readonly ProbeName[] = ["grpc", "metrics", "members"];

function casesOf(
  setting: Setting,
  isPeer: boolean,
  callers: readonly Caller[],
): readonly (ProbeCase & { caller: string })[] {
  const own = (Object.keys(probes) as ProbeName[]).filter(
    (probe) => (probes[probe][0] === "peer") === isPeer,
  );
  const usual = callers.flatMap(({ name }) =>
    own
      .filter((probe) => callersForAllProbes.includes(name) || probesForAllCallers.includes(probe))
      .map((probe): ProbeCase => ({ probe, caller: name })),
  );
  return (setting.cases ?? usual)
    .filter(({ probe }) => own.includes(probe))
    .map((probeCase) => ({ caller: "right", ...probeCase }));
}
