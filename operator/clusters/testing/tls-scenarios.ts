// Helpers for scenarios with mutual TLS for peers and clients, and a user that authenticates by certificate.
import assert from "node:assert/strict";
import { must } from "../../../node/common/lib.ts";
import { type Secret, secretFactOf } from "../tls/secrets.ts";
import { Run, type RunOptions } from "./run.ts";

const tls = {
  peer: { mode: "Mutual", source: "Auto" },
  client: { mode: "Mutual", source: "Auto" },
  rotation: { renewBeforeSeconds: 30 * 86_400, caOverlapSeconds: 600 },
};

export async function start(options: Omit<RunOptions, "spec"> = {}): Promise<Run> {
  const run = new Run({ spec: { tls, auth: { enabled: true }, progressDeadlineSeconds: 600 }, ...options });
  await run.declare("etcdlikeusers", "app", { authentication: "Certificate", roles: [], adopt: false });
  await run.until(() => run.isReady() && run.sim.api.get("secrets", "app-user-binding") !== undefined);
  await run.runFor(2);
  return run;
}

/** Advances time in steps that are short beside the phases of a rotation. */
export async function until(run: Run, done: () => boolean): Promise<void> {
  for (let step = 0; step < 300; step++) {
    await run.reconcileUntilIdle();
    if (done()) return;
    run.sim.tick(20);
  }
  assert.fail(JSON.stringify(run.cluster().status?.conditions, null, 1));
}

export const secretOf = (run: Run, name: string) =>
  must(run.sim.api.get("secrets", name), "it exists", { name });
export const factOf = (run: Run, name: string) => secretFactOf(secretOf(run, name) as Secret);
export const messageOf = (run: Run) => run.condition("CertificatesReady")?.message ?? "";
export const phaseOf = (run: Run, plane: string) =>
  run.cluster().status?.certificates?.find((one) => one.plane.toLowerCase() === plane)?.authorityPhase;

/** Waits for the end of the rotation, and then until everyone has loaded the result. */
export async function settle(run: Run, plane: string): Promise<void> {
  await until(run, () => phaseOf(run, plane) !== "Steady");
  await until(run, () => run.isReady() && phaseOf(run, plane) === "Steady");
  const endMs = run.sim.nowMs + 600_000;
  await until(run, () => run.sim.nowMs > endMs);
  assert.equal(factOf(run, `${run.sim.podNames()[0]}-${plane}-tls`).cas.length, 1);
}
