// A restore stops no member before it has everything that the new member needs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../../kube/client.ts";
import { Run } from "../testing/run.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");

async function createLogin({ sim }: Run, password: string): Promise<void> {
  const data = { username: base64("root"), password: base64(password) };
  const body = { kind: "Secret", metadata: { name: "login" }, data };
  await sim.api.request({ method: "POST", path: "/api/v1/namespaces/default/secrets", body });
}

/** Checks that the restore waits with the cause while the Pods run, and that it completes after `cure`. */
async function assertWaits(run: Run, cause: RegExp, remedy: () => unknown, from?: object): Promise<void> {
  const uids = () => run.sim.api.all("pods").map(({ metadata }) => metadata.uid);
  const before = uids();
  await run.restore("back", from);
  await run.runFor(40);
  assert.deepEqual(uids(), before);
  assert.match(run.condition("Progressing")?.message ?? "", cause);
  await remedy();
  await run.until(() => run.cluster().status?.lastRestore?.name === "back" && run.isReady());
  assert.equal(run.sim.restorations, 1);
}

async function lockedOut(): Promise<Run> {
  const run = new Run({ spec: { auth: { credentialsSecretRef: { name: "login" } } } });
  await createLogin(run, "first");
  await run.until(() => run.isReady());
  const { accounts } = run.sim;
  accounts.users.set("root", { password: "second", roles: ["root"] });
  accounts.isEnabled = true;
  await run.until(() => run.condition("Available")?.reason === "LoginRefused");
  return run;
}

test("members that reject the operator's credentials are reported as LoginRefused, not as unreachable", async () => {
  const run = await lockedOut();
  const { status } = run.cluster();
  assert.deepEqual(
    status?.members?.map(({ health }) => health),
    ["LoginRefused", "LoginRefused", "LoginRefused"],
  );
  assert.doesNotMatch(JSON.stringify(status), /unreachable|starting/i);
});

test("a restore from a survivor waits while members reject the operator's credentials", async () => {
  const run = await lockedOut();
  const { accounts } = run.sim;
  const remedy = () => accounts.users.set("root", { password: "first", roles: ["root"] });
  await assertWaits(run, /cannot authenticate.*Secret login/, remedy, { survivor: {} });
});

test("a restore waits for the Secret with root's new password", async () => {
  const run = new Run({ spec: { auth: { enabled: true, credentialsSecretRef: { name: "login" } } } });
  await createLogin(run, "first");
  await run.until(() => run.isReady());
  run.sim.api.erase("secrets", "login");
  await run.runFor(70);
  await assertWaits(run, /root password from Secret login: it does not exist/, () => createLogin(run, "new"));
});

test("a restore waits while the image of spec.version cannot be pulled", async () => {
  const run = new Run({ spec: { healing: { replaceAfterSeconds: 600, maintenanceSeconds: 600 } } });
  await run.until(() => run.isReady());
  run.sim.pods.missingImages.add("etcdlike:0.6.1");
  run.set({ version: "0.6.1" });
  await run.until(() => run.condition("Progressing")?.reason === "ImagePullBackOff");
  await assertWaits(run, /could not start.*etcdlike:0.6.1 cannot be pulled/, () =>
    run.set({ version: "0.6.0" }),
  );
});

test("a restore waits while the API server would reject the new Pod", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  const { api } = run.sim;
  const check = api.beforeChange;
  api.beforeChange = (request) => {
    if (request.method === "POST" && JSON.stringify(request.body).includes("initContainers")) {
      const message = 'admission webhook "policy.example" denied the request: no init containers';
      throw new ApiError({ status: 400, reason: "BadRequest", message });
    }
    check(request);
  };
  await assertWaits(run, /no init containers/, async () => {
    const names = run.sim.podNames();
    api.edit("pods", names[0] ?? "", {
      metadata: { deletionTimestamp: new Date(run.sim.nowMs).toISOString() },
    });
    await run.runFor(20);
    assert.deepEqual(run.sim.podNames(), names, "an evicted member gets a new Pod");
    api.beforeChange = check;
  });
});

test("a restore waits while the new PVC cannot be provisioned", async () => {
  const run = new Run({ spec: {} });
  await run.until(() => run.isReady());
  const { sim } = run;
  sim.pods.volumeBytesMax = 0;
  const request = sim.api.request.bind(sim.api);
  const event = { type: "Warning", message: "the storage pool is full", metadata: { name: "e" } };
  sim.api.request = async (asked) => (asked.path.endsWith("/events") ? { items: [event] } : request(asked));
  await assertWaits(run, /not bound: .*the storage pool is full/, () => {
    sim.pods.volumeBytesMax = Number.POSITIVE_INFINITY;
  });
});
