import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { RequestOptions } from "node:https";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { ServiceAccount } from "./access.ts";

function setEnvironment(t: TestContext, values: Readonly<Record<string, string>>): void {
  const before = { ...process.env };
  Object.assign(process.env, values);
  t.after(() => {
    for (const name of Object.keys(values)) {
      if (before[name] === undefined) delete process.env[name];
      else process.env[name] = before[name];
    }
  });
}

test("finds the API server from KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT", (t) => {
  const account = new ServiceAccount();
  const servers = [
    ["10.0.0.1", "443", "https://10.0.0.1:443"],
    ["fd00::1", "6443", "https://[fd00::1]:6443"],
    ["10.0.0.1", "8080", "http://10.0.0.1:8080"],
  ] as const;
  for (const [host, port, server] of servers) {
    setEnvironment(t, { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port });
    assert.deepEqual(account.getCurrentCluster(), { server });
  }
});

test("picks up a renewed token and CA within a minute", async (t) => {
  const folder = scratchDir(t);
  const renew = (number: number): void => {
    writeFileSync(join(folder, "token"), `token ${number}\n`);
    writeFileSync(join(folder, "ca.crt"), `authority ${number}`);
  };
  let nowMs = 0;
  const account = new ServiceAccount(folder, () => nowMs);
  const asked = async (): Promise<readonly unknown[]> => {
    const options: RequestOptions = { headers: { accept: "x" } };
    await account.applyToHTTPSOptions(options);
    return [options.headers, String(options.ca)];
  };
  renew(1);
  assert.deepEqual(await asked(), [{ accept: "x", authorization: "Bearer token 1" }, "authority 1"]);
  renew(2);
  nowMs = 60_001;
  assert.deepEqual(await asked(), [{ accept: "x", authorization: "Bearer token 2" }, "authority 2"]);
});
