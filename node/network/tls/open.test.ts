import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { decide } from "../../config/command-line.ts";
import { silentLogger } from "../../lib/log.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { openTls } from "./open.ts";
import { createHarness } from "./testing/harness.ts";

test("a member with an auto-generated certificate never requests client certificates, as in etcd", async (t) => {
  const dir = scratchDir(t);
  const { server: pair, settings } = await createHarness(t);
  const asksFor = async (flags: readonly string[]): Promise<boolean | undefined> => {
    const decision = decide({
      argv: ["--auto-tls", "--client-cert-auth", `--trusted-ca-file=${settings.trustedCaFile}`, ...flags],
      environment: {},
      readFile: () => new Uint8Array(),
    });
    assert.ok(decision.kind === "run", JSON.stringify(decision));
    const { clientTls: config, listenClientUrls: listenUrls } = decision.config;
    const opened = await openTls({
      config,
      listenUrls,
      fixturesPath: join(dir, "own"),
      log: silentLogger,
    });
    return opened?.server.needsClientCert;
  };
  assert.equal(await asksFor([]), false);
  assert.equal(await asksFor([`--cert-file=${pair.certFile}`, `--key-file=${pair.keyFile}`]), true);
});

test("an unknown cipher suite fails startup, even without a certificate", async () => {
  const open = (suite: string): ReturnType<typeof openTls> => {
    const decision = decide({
      argv: [`--cipher-suites=${suite}`],
      environment: {},
      readFile: () => new Uint8Array(),
    });
    assert.ok(decision.kind === "run", JSON.stringify(decision));
    const { clientTls, listenClientUrls } = decision.config;
    const fixturesPath = "/nowhere";
    return openTls({ config: clientTls, listenUrls: listenClientUrls, fixturesPath, log: silentLogger });
  };
  await assert.rejects(open("TLS_X"), { message: 'unexpected TLS cipher suite "TLS_X"' });
  assert.equal(await open("TLS_AES_128_GCM_SHA256"), undefined);
});
