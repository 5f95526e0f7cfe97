import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { checkStoreVersion } from "./store-version.ts";

function rejectionOf(key: string, value: Uint8Array): string {
  const backend = new Overlay(new MemoryEngine());
  backend.put("cluster", utf8(key), value);
  try {
    checkStoreVersion(backend);
  } catch (error) {
    assert.ok(error instanceof FatalError, String(error));
    assert.equal(error.reason, "UNKNOWN_ENTRY");
    return error.message;
  }
  return "served";
}

test("a store with an unsupported newer cluster version is rejected with an error that suggests the downgrade command", () => {
  assert.match(rejectionOf("clusterVersion", utf8("3.8.0")), /3\.8\.0, .*downgrade enable 3\.7/);
  assert.equal(rejectionOf("clusterVersion", utf8("3.7.0")), "served");
  assert.equal(rejectionOf("clusterVersion", utf8("3.6.0")), "served");
  assert.equal(rejectionOf("clusterVersion", utf8("3.5.0")), "served");
});
