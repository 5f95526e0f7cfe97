import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./command-line.ts";
import type { MemberConfig } from "./member-config.ts";
import { configLogFields } from "./shown-config.ts";
import { configFileCases, type Effect } from "./testing/config-files.ts";
import type { TlsConfig } from "./tls-config.ts";

function shown(config: MemberConfig): Effect {
  return {
    ...configLogFields(config),
    "client-tls": shownTls(config.clientTls),
    "peer-tls": shownTls(config.peerTls),
  };
}

function shownTls(tls: TlsConfig): Effect | undefined {
  if (tls.certFile === "") return undefined;
  const { certFile: cert, keyFile: key, trustedCaFile, requiresClientCert: auth, crlFile: crl } = tls;
  return { cert, key, "trusted-ca": trustedCaFile, auth, crl };
}

function effectOf(file: string | Uint8Array): Effect | "rejected" {
  const decision = decide({
    argv: ["--config-file=f"],
    environment: {},
    readFile: () => Buffer.from(file),
  });
  return decision.kind === "run" ? shown(decision.config) : "rejected";
}

test("each sample configuration file produces the expected settings", () => {
  const defaults = effectOf("") as Effect;
  for (const { name, file, effect } of configFileCases) {
    if (effect === "rejected") {
      assert.equal(effectOf(file), effect, name);
      continue;
    }
    const own = effect["name"] ?? "default";
    const ofName = { "data-dir": `${own}.etcd`, "initial-cluster": `${own}=http://localhost:2380` };
    assert.deepEqual(effectOf(file), { ...defaults, ...ofName, ...effect }, name);
  }
});
