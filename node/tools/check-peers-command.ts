// The command `etcdlike check-peers`. The operator runs it before a migration.

import { tmpdir } from "node:os";
import { buildSecondaryPeerTls } from "../config/tls-config.ts";
import { type EndpointUrl, parseUrls } from "../config/values.ts";
import { createScratchDir } from "../lib/files/scratch.ts";
import { checkPeers } from "../member/peers/check-peers.ts";
import { type Command, type Context, fail, printed, uintOf } from "./command.ts";

const fileFlags = {
  "cert-file": { value: "FILE", help: "peer certificate, for https" },
  "key-file": { value: "FILE", help: "private key of that certificate" },
  "trusted-ca-file": { value: "FILE", help: "CA bundle for the members' certificates" },
};

export const checkPeersCommand: Command = {
  synopsis: "PEER-URL... --listen-url URL --advertise-url URL [flags]",
  summary: "Checks that this host and each member of a running etcd cluster can connect to each other.",
  details: "The check does not change the cluster. Exits with 1 and lists the problems if it fails.",
  wordCount: [1, Number.POSITIVE_INFINITY],
  flags: {
    "listen-url": { value: "URL", help: "URL to listen on, such as http://0.0.0.0:2380" },
    "advertise-url": { value: "URL", help: "URL by which the members are to reach this host" },
    ...fileFlags,
    "auto-tls": { help: "use a self-signed certificate and do not verify the members' certificates" },
    "timeout-seconds": { value: "N", default: "10", help: "time for which failed attempts are repeated" },
  },
  async run(context) {
    const problems = await check(context);
    if (problems.length > 0) throw new Error(problems.join("; "));
    return printed("This host and all members can connect to each other.\n");
  },
};

async function check({ given, words, log }: Context): Promise<readonly string[]> {
  const peerUrls = words.map((url) => urlOf("PEER-URL", url).text);
  const listenUrl = urlOf("--listen-url", given.required("listen-url"));
  const advertiseUrl = urlOf("--advertise-url", given.required("advertise-url")).text;
  const timeoutMs = uintOf(given, "timeout-seconds") * 1_000;
  const settings = new Map<string, string | boolean>([
    ...Object.keys(fileFlags).map((name) => [`secondary-peer-${name}`, given.text(name) ?? ""] as const),
    ["secondary-peer-auto-tls", given.isSet("auto-tls")],
  ]);
  const config = { ...buildSecondaryPeerTls(settings), flagPrefix: "" } as const;
  if ((listenUrl.scheme === "https") !== (config.certFile !== "" || config.isAuto)) {
    fail("--listen-url must use https with --cert-file or --auto-tls, and only then");
  }
  using fixtures = createScratchDir(tmpdir());
  return await checkPeers({
    peerUrls,
    listenUrl,
    advertiseUrl,
    tlsConfig: config,
    fixturesPath: fixtures.path,
    timeoutMs,
    log,
  });
}

function urlOf(what: string, given: string): EndpointUrl {
  const parsed = parseUrls(given);
  const [url, ...more] = parsed.ok ? parsed.value : [];
  if (url !== undefined && more.length === 0 && url.scheme.startsWith("http")) return url;
  return fail(`${what} must be http://HOST:PORT or https://HOST:PORT, not "${given}"`);
}
