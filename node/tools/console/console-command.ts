// The command `etcdlike console`: it opens a cluster or a snapshot, prints the console's URL, and serves it until a signal.

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import type { Arguments, Flags } from "../../common/cli/flags.ts";
import { readKeyPair, secureContextOf } from "../../lib/pem-files.ts";
import { describeSystemError } from "../../lib/text/system-errors.ts";
import { withWorkspace, workspaceFlags } from "../archive/commands/workspace.ts";
import { withSnapshotStore } from "../archive/restore/replay.ts";
import { type Command, type Context, fail, listenAddressOf, printed, type Terminal } from "../command.ts";
import { connectionOf, localConnectionFlags, withMembers } from "../connection.ts";
import { ClusterSource } from "./cluster/cluster-source.ts";
import { type ConsoleOptions, isLoopback, startConsole } from "./server.ts";
import { LoginSessions, type Sessions, TokenSession } from "./sessions.ts";
import { SnapshotSource } from "./snapshot-source.ts";

const defaultAddress = { host: "127.0.0.1", port: 2390 };

type ListenOptions = Omit<ConsoleOptions, "sessions"> & { readonly isAutoPort: boolean };

export const listenFlag: Flags = {
  listen: {
    value: "HOST:PORT",
    help: "address to listen on (default: 127.0.0.1:2390, or a free port if that one is in use)",
  },
};

export const consoleCommand: Command = {
  synopsis: "[--endpoints URL,... | --snapshot FILE] [flags]",
  summary: "Serves a web console for a cluster of etcdlike or etcd, or for a snapshot file.",
  details: `Prints its URL on standard output, and runs until SIGTERM or SIGINT. On a loopback address, the URL has a random token that
gives access. Any other address requires --listen-cert and --listen-key, and then each user logs in with an etcd account.`,
  wordCount: [0, 0],
  flags: {
    ...listenFlag,
    "allow-writes": { help: "allow users to edit, delete and undo" },
    "listen-cert": {
      value: "FILE",
      help: "serve HTTPS with this certificate, and require a login instead of the token",
    },
    "listen-key": { value: "FILE", help: "private key of that certificate" },
    snapshot: { value: "FILE", help: "show a snapshot file, read-only" },
    ...workspaceFlags,
    ...localConnectionFlags,
  },
  async run(context) {
    const listener = listenerOf(context.given);
    if (context.given.has("snapshot")) await serveSnapshot(context, listener);
    else await serve(await sessionsOf(context, listener), listener, context);
    return printed();
  },
};

export function listenerOf(
  given: Arguments,
  remedy = "--listen-cert and --listen-key are required",
): ListenOptions {
  const { host = "0.0.0.0", port } = listenAddressOf(given) ?? defaultAddress;
  if (port > 65_535) fail(`the port in --listen must be at most 65535, not ${port}`);
  if (given.has("listen-cert") !== given.has("listen-key"))
    fail("--listen-cert and --listen-key must be set together");
  const plain = { host, port, isAutoPort: !given.has("listen"), allowsWrites: given.isSet("allow-writes") };
  if (!given.has("listen-cert")) {
    if (!isLoopback(host)) fail(`${host} is not a loopback address, so ${remedy}`);
    return { ...plain, tls: undefined };
  }
  const certificate = { flag: "listen-cert", path: given.required("listen-cert") };
  const key = { flag: "listen-key", path: given.required("listen-key") };
  // Validate the files here, for an error that names the unusable file.
  secureContextOf({ certificate, key }, {});
  return { ...plain, tls: readKeyPair({ certificate, key }) };
}

async function sessionsOf(context: Context, { tls }: ListenOptions): Promise<Sessions> {
  const { given } = context;
  const connection = connectionOf(given);
  if (tls === undefined) return new TokenSession(new ClusterSource(await withMembers(context, connection)));
  if (connection.access.login !== undefined)
    fail(
      "--user and --listen-cert exclude each other: each user of the console logs in with an account of their own",
    );
  return new LoginSessions(connection, (options) => withMembers(context, options));
}

function serveSnapshot(context: Context, listener: ListenOptions): Promise<void> {
  const { given } = context;
  for (const name of ["endpoints", "allow-writes", "listen-cert"])
    if (given.has(name)) fail(`--snapshot and --${name} exclude each other`);
  const path = given.text("snapshot") || fail("--snapshot is empty");
  return withWorkspace(context, (workspace) =>
    withSnapshotStore({ path, workspace }, (replay) =>
      serve(new TokenSession(new SnapshotSource(path, replay)), listener, context),
    ),
  );
}

/** Prints the URL and then `greeting`, and resolves at SIGINT or SIGTERM. */
export async function serve(
  sessions: Sessions,
  listener: ListenOptions,
  { write }: Terminal,
  greeting = `The console is ${listener.allowsWrites ? "allowed to write" : "read-only"}. Open the URL in a browser, and press Ctrl-C to stop.\n`,
): Promise<void> {
  const { host, tls, isAutoPort } = listener;
  const address = isIPv6(host) ? `[${host}]` : host;
  const start = (port: number): Promise<number> =>
    startConsole({ ...listener, port, sessions }).catch((error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE" && isAutoPort && port !== 0) return start(0);
      if (error.syscall !== "listen" && error.syscall !== "getaddrinfo") throw error;
      throw new Error(`cannot listen on ${address}:${port}: ${describeSystemError(error)}`);
    });
  const port = await start(listener.port);
  const stopped = Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
  const query = sessions instanceof TokenSession ? `?token=${sessions.token}` : "";
  const origin = tls === undefined ? `http://${address}` : `https://${hostForUrl(tls.cert, address)}`;
  // Nobody could open a console whose token was not printed.
  if (!write(1, `${origin}:${port}/${query}\n`)) return;
  write(2, greeting);
  await stopped;
}

/** A browser cannot open a wildcard address such as 0.0.0.0, so the URL then uses the certificate's first name. */
function hostForUrl(certificate: Buffer, address: string): string {
  if (address !== "0.0.0.0" && address !== "[::]") return address;
  const names = new X509Certificate(certificate).subjectAltName ?? "";
  return /(?:^|, )(?:DNS|IP Address):([\w.-]+)(?:,|$)/.exec(names)?.[1] ?? "localhost";
}
