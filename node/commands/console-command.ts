// The command `etcdlike console`: it opens a cluster or a snapshot, prints the console's URL, and serves it until a signal.

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { tmpdir } from "node:os";
import { secureContextOf } from "../lib/pem-files.ts";
import { systemWords } from "../lib/text/system-errors.ts";
import { withStoreOf } from "../tools/archive/replay.ts";
import { ClusterSource } from "../tools/console/cluster/cluster-source.ts";
import { type ConsoleOptions, isLoopback, startConsole } from "../tools/console/server.ts";
import { LoginSessions, type Sessions, TokenSession } from "../tools/console/sessions.ts";
import { SnapshotSource } from "../tools/console/snapshot-source.ts";
import { listenAddressOf } from "./archive-flags.ts";
import { type Connection, connectionOf, withMembers } from "./connection-flags.ts";
import { consoleFlags, consoleUsage } from "./console-flags.ts";
import { type OfflineArguments, OfflineUsageError, readOfflineArguments } from "./offline-flags.ts";
import { identitiesOf } from "./packing-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";
import { failureOf, inWorkspace, type Terminal } from "./terminal.ts";

const usualAddress = { host: "127.0.0.1", port: 2390 };

type Listener = Omit<ConsoleOptions, "sessions"> & { readonly isUsualPort: boolean };

/** `argv` holds the arguments after the word "console". */
export async function runConsole(argv: readonly string[], terminal: Terminal): Promise<CommandResult> {
  try {
    const given = readOfflineArguments(argv, consoleFlags);
    const listener = listenerOf(given);
    if (given.has("snapshot")) await serveSnapshot(given, listener, terminal);
    else
      await serve(await sessionsOf(connectionOf(given, terminal.environment), listener), listener, terminal);
    return { exitCode: 0, stdout: "", stderr: "" };
  } catch (error) {
    return failureOf(error, consoleUsage);
  }
}

function fail(text: string): never {
  throw new OfflineUsageError(text);
}

function listenerOf(given: OfflineArguments): Listener {
  if (given.positionals.length > 0) fail(`accepts 0 arg(s), received ${given.positionals.length}`);
  const { host = "0.0.0.0", port } = listenAddressOf(given) ?? usualAddress;
  if (port > 65_535) fail(`the port in --listen must be at most 65535, not ${port}`);
  if (given.has("listen-cert") !== given.has("listen-key"))
    fail("--listen-cert and --listen-key must be set together");
  const plain = { host, port, isUsualPort: !given.has("listen"), allowsWrites: given.isSet("allow-writes") };
  if (!given.has("listen-cert")) {
    if (!isLoopback(host))
      fail(`${host} is not a loopback address, so --listen-cert and --listen-key are required`);
    return { ...plain, tls: undefined };
  }
  const certificate = { flag: "listen-cert", path: given.text("listen-cert") };
  const key = { flag: "listen-key", path: given.text("listen-key") };
  // This names the file that cannot be used.
  secureContextOf({ certificate, key }, {});
  return { ...plain, tls: { cert: readFileSync(certificate.path), key: readFileSync(key.path) } };
}

async function sessionsOf(connection: Connection, { tls }: Listener): Promise<Sessions> {
  if (tls === undefined) return new TokenSession(new ClusterSource(await withMembers(connection)));
  if (connection.access.login !== undefined)
    fail(
      "--user and --listen-cert exclude each other: each user of the console logs in with an account of their own",
    );
  return new LoginSessions(connection, (options) => withMembers({ ...connection, ...options }));
}

function serveSnapshot(given: OfflineArguments, listener: Listener, terminal: Terminal): Promise<void> {
  for (const name of ["endpoints", "allow-writes", "listen-cert"])
    if (given.has(name)) fail(`--snapshot and --${name} exclude each other`);
  const path = given.text("snapshot") || fail("--snapshot is empty");
  const identities = identitiesOf(given, terminal.environment);
  return inWorkspace({ parent: given.text("scratch-dir") || tmpdir(), identities, terminal }, (workspace) =>
    withStoreOf({ path, workspace }, (replay) =>
      serve(new TokenSession(new SnapshotSource(path, replay)), listener, terminal),
    ),
  );
}

async function serve(sessions: Sessions, listener: Listener, { write }: Terminal): Promise<void> {
  const { host, tls, allowsWrites, isUsualPort } = listener;
  const address = isIPv6(host) ? `[${host}]` : host;
  const start = (port: number): Promise<number> =>
    startConsole({ ...listener, port, sessions }).catch((error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE" && isUsualPort && port !== 0) return start(0);
      if (error.syscall !== "listen" && error.syscall !== "getaddrinfo") throw error;
      throw new Error(`cannot listen on ${address}:${port}: ${systemWords(error)}`);
    });
  const port = await start(listener.port);
  const stopped = Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
  const query = sessions instanceof TokenSession ? `?token=${sessions.token}` : "";
  write(
    1,
    `${tls === undefined ? `http://${address}` : `https://${certifiedName(tls.cert, address)}`}:${port}/${query}\n`,
  );
  write(
    2,
    `The console is ${allowsWrites ? "allowed to write" : "read-only"}. Open the URL in a browser, and press Ctrl-C to stop.\n`,
  );
  await stopped;
}

/** A browser cannot open the address that stands for all interfaces, so the URL then has the certificate's first name. */
function certifiedName(certificate: Buffer, address: string): string {
  if (address !== "0.0.0.0" && address !== "[::]") return address;
  const names = new X509Certificate(certificate).subjectAltName ?? "";
  return /(?:^|, )(?:DNS|IP Address):([\w.-]+)(?:,|$)/.exec(names)?.[1] ?? "localhost";
}
