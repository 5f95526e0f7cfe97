// The command `etcdlike check-peers`. The operator runs it before a migration.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildSecondaryPeerTls } from "../config/tls-config.ts";
import { type EndpointUrl, parseUrls } from "../config/values.ts";
import type { Logger } from "../lib/log.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import { checkPeers } from "../member/peers/check-peers.ts";
import {
  type OfflineArguments,
  type OfflineFlags,
  OfflineUsageError,
  readOfflineArguments,
  usageWith,
} from "./offline-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";

const usageText = `Usage:
  etcdlike check-peers PEER-URL... --listen-url URL --advertise-url URL [options]

Checks that this host can connect to the peer URL of each member of a running etcd cluster, and that each member can
connect back to this host. The check does not change the cluster. Exits with 1 and lists the problems if it fails.

Options:
  --listen-url URL        URL to listen on, such as http://0.0.0.0:2380
  --advertise-url URL     URL by which the members are to reach this host
  --cert-file, --key-file, --trusted-ca-file FILE
                          peer certificate, its private key and the CA bundle, for https
  --auto-tls              use a self-signed certificate and do not verify the members' certificates
  --timeout-seconds N     time for which failed attempts are repeated (default 10)
`;

const text = { kind: "string", default: "" } as const;
const fileFlags = ["cert-file", "key-file", "trusted-ca-file"];
const flags: OfflineFlags = {
  "listen-url": text,
  "advertise-url": text,
  ...Object.fromEntries(fileFlags.map((name) => [name, text])),
  "auto-tls": { kind: "boolean", default: "false" },
  "timeout-seconds": { kind: "uint", default: "10" },
};

/** `argv` holds the arguments after the command's word. */
export async function runCheckPeers(argv: readonly string[], log: Logger): Promise<CommandResult> {
  try {
    const given = readOfflineArguments(argv, flags);
    const problems = await check(given, log);
    if (problems.length > 0) throw new Error(problems.join("; "));
    return { exitCode: 0, stdout: "This host and all members can connect to each other.\n", stderr: "" };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (!(error instanceof OfflineUsageError)) {
      return { exitCode: 1, stdout: "", stderr: `Error: ${plainLine(error.message)}\n` };
    }
    if (error.wantsHelp) return { exitCode: 0, stdout: usageText, stderr: "" };
    return { exitCode: 2, stdout: "", stderr: usageWith(error, usageText) };
  }
}

async function check(given: OfflineArguments, log: Logger): Promise<readonly string[]> {
  const peerUrls = given.positionals.map((url) => urlOf("PEER-URL", url).text);
  if (peerUrls.length === 0) throw new OfflineUsageError("expected at least one PEER-URL");
  const listenUrl = urlOf("--listen-url", given.text("listen-url"));
  const advertiseUrl = urlOf("--advertise-url", given.text("advertise-url")).text;
  const settings = new Map<string, string | boolean>([
    ...fileFlags.map((name) => [`secondary-peer-${name}`, given.text(name)] as const),
    ["secondary-peer-auto-tls", given.isSet("auto-tls")],
  ]);
  const config = { ...buildSecondaryPeerTls(settings), flagPrefix: "" } as const;
  if ((listenUrl.scheme === "https") !== (config.certFile !== "" || config.isAuto)) {
    throw new OfflineUsageError("--listen-url must use https with --cert-file or --auto-tls, and only then");
  }
  const fixturesPath = mkdtempSync(join(tmpdir(), "etcdlike-check-peers-"));
  try {
    const timeoutMs = given.number("timeout-seconds") * 1_000;
    return await checkPeers({
      peerUrls,
      listenUrl,
      advertiseUrl,
      tlsConfig: config,
      fixturesPath,
      timeoutMs,
      log,
    });
  } finally {
    rmSync(fixturesPath, { recursive: true, force: true });
  }
}

function urlOf(what: string, given: string): EndpointUrl {
  const parsed = parseUrls(given);
  const [url, ...more] = parsed.ok ? parsed.value : [];
  if (url !== undefined && more.length === 0 && url.scheme.startsWith("http")) return url;
  throw new OfflineUsageError(`${what} must be http://HOST:PORT or https://HOST:PORT, not "${given}"`);
}
