// Tests how spec.auditLog reaches the members.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "../../node/config/command-line.ts";
import type { ClusterSpec } from "../api/cluster-spec.ts";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { podOf, templateHashOf } from "./pod.ts";

function observed(auditLog: ClusterSpec["auditLog"]) {
  return observationOf({ spec: auditLog === undefined ? {} : { auditLog } });
}

function variablesOf(auditLog: ClusterSpec["auditLog"]): Record<string, string> {
  const { env = [] } = podOf(observed(auditLog), "c-0", "new").spec.containers[0] ?? {};
  const audit = env.filter(({ name }) => name.startsWith("ETCD_AUDIT_"));
  return Object.fromEntries(audit.map(({ name, value = "" }) => [name, value]));
}

test("a member gets exactly the prefixes of the spec, whatever characters they have", () => {
  const prefixes = ["/plain/", "/a,b", " /$(HOME)/ ", "/back\\x41", "/ü\n"];
  const environment = variablesOf({ enabled: true, reads: true, prefixes });
  // The kubelet would expand $(NAME) in a variable's value.
  assert.doesNotMatch(Object.values(environment).join(), /\$/);
  const decision = decide({ argv: [], environment, readFile: () => new Uint8Array() });
  assert.ok(decision.kind === "run");
  const { output, logsReads, prefixes: parsed = [] } = decision.config.audit ?? {};
  assert.deepEqual(
    { output, logsReads, prefixes: parsed.map((prefix) => Buffer.from(prefix).toString()) },
    { output: "stdout", logsReads: true, prefixes },
  );
});

test("enabling the audit log triggers a rolling update, and a disabled one changes no Pod", () => {
  const hashOf = (auditLog: ClusterSpec["auditLog"]) => templateHashOf(observed(auditLog), "c-0");
  const without = hashOf(undefined);
  assert.notEqual(hashOf({ enabled: true }), without);
  assert.equal(hashOf({ enabled: false, reads: true, prefixes: ["/a"] }), without);
  assert.deepEqual(variablesOf({ enabled: true }), { ETCD_AUDIT_LOG_OUTPUT: "stdout" });
});
