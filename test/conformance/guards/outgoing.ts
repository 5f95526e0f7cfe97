// Tests which peer certificates a member trusts on outgoing connections. The member starts in a cluster of stub peers
// with every certificate variant. A peer that receives a request was trusted.
import { once } from "node:events";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { loopback, type MemberKind, start } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import type { Caller, Certificates } from "./callers.ts";
import type { Verdict } from "./probes.ts";
import type { Flags } from "./settings.ts";

export interface OutgoingSetting {
  readonly name: string;
  readonly flags: (files: Certificates) => Flags;
}

const pollMs = 50;
const pollsMax = 1_200;

/** A stub peer. `seen` is undefined until the member has sent a request or closed a connection. */
interface Peer {
  readonly name: string;
  readonly server: Server;
  readonly url: string;
  seen: Verdict | undefined;
}

export async function trustedPeers(
  kind: MemberKind,
  { name, flags }: OutgoingSetting,
  files: Certificates,
): Promise<ReadonlyMap<string, Verdict | "not asked">> {
  const peers = await Promise.all(
    files.peers.flatMap((peer) => [loopback, "localhost"].map((host) => listen(peer, host))),
  );
  const ports = await freePorts();
  const own = `https://${loopback}:${ports.peer}`;
  const cluster = [`default=${own}`, ...peers.map(({ url }, i) => `m${i}=${url}`)];
  const all = {
    "listen-peer-urls": own,
    "initial-advertise-peer-urls": own,
    "initial-cluster": cluster.join(),
    ...flags(files),
  };
  const member = await start({
    kind,
    ports,
    readyText: "serving peer traffic",
    flags: Object.entries(all).map(([flag, value]) => `--${flag}=${value}`),
  });
  for (let i = 0; i < pollsMax && peers.some(({ seen }) => seen === undefined); i++) await delay(pollMs);
  await member.kill();
  await member.stop();
  for (const { server } of peers) {
    server.close();
    server.closeAllConnections();
  }
  return new Map(peers.map((peer) => [`${name}: ${peer.name}`, peer.seen ?? "not asked"]));
}

async function listen({ name, pair }: Caller, host: string): Promise<Peer> {
  const server = createServer({ ...pair, ciphers: "DEFAULT:@SECLEVEL=0" }, (_request, response) => {
    peer.seen = "in";
    response.writeHead(404).end();
  }).listen(0, loopback);
  // Go checks the certificate during the handshake, etcdlike right after it. Both disconnect without a request.
  const leave = (): void => {
    peer.seen ??= "out";
  };
  server.on("tlsClientError", leave);
  server.on("secureConnection", (socket) => socket.once("close", leave));
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const peer: Peer = { name: `${name} as ${host}`, server, url: `https://${host}:${port}`, seen: undefined };
  return peer;
}
