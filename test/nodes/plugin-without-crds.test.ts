// `kubectl etcdlike` on a Kubernetes that has never had the operator.
import { test } from "node:test";
import { assertFails, installPlugin } from "./plugin-user.ts";

test("missing CRDs get a clear error", async () => {
  await installPlugin();
  await assertFails("status", /CRDs are not installed/);
  await assertFails("status first", /CRDs are not installed/);
});
