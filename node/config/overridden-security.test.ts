import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./command-line.ts";
import type { Environment } from "./sources.ts";

function errorBeside(
  file: string,
  flags: readonly string[],
  environment: Environment = {},
): string | undefined {
  const argv = ["--config-file=/etcd.yaml", ...flags];
  const decision = decide({ argv, environment, readFile: () => Buffer.from(file) });
  return decision.kind === "invalid" ? decision.error : undefined;
}

test("a TLS flag or variable is rejected if the configuration file leaves its setting off", () => {
  assert.match(
    errorBeside("name: a", [], { ETCD_CLIENT_CERT_AUTH: "true" }) ?? "",
    /^ETCD_CLIENT_CERT_AUTH is set, but would be ignored, because \/etcd.yaml replaces/,
  );
  assert.match(
    errorBeside("name: a", ["--peer-trusted-ca-file=/ca"]) ?? "",
    /^--peer-trusted-ca-file is set/,
  );
});

test("a flag or variable that is off, that the file repeats, or that is not about TLS is ignored", () => {
  const file = "client-transport-security:\n  trusted-ca-file: /ca\n";
  const environment = { ETCD_CLIENT_CERT_AUTH: "false", ETCD_TRUSTED_CA_FILE: "/other", ETCD_NAME: "b" };
  assert.equal(errorBeside(file, ["--peer-client-cert-auth=false"], environment), undefined);
});
