import assert from "node:assert/strict";
import { test } from "node:test";
import { optionsOf } from "../.ci/release/options.ts";

test("the release command accepts registries as docker and helm both read them, and names what it rejects", () => {
  for (const registry of ["localhost", "127.0.0.1:5000", "registry.example/team/a-b_c", "registry:5000/x"]) {
    assert.equal(optionsOf(["--registry", `${registry}/`])?.registry, registry);
  }
  assert.deepEqual(optionsOf(["--registry=localhost"])?.platforms, ["linux/amd64", "linux/arm64"]);
  for (const registry of [
    "",
    "team",
    "https://registry.example",
    "registry.example/Team",
    "a.example/b,push=false",
  ]) {
    assert.throws(
      () => optionsOf([`--registry=${registry}`]),
      (error: Error) => error.message.startsWith(`--registry is "${registry}"; expected`),
    );
  }
  assert.throws(() => optionsOf([]), /--registry is required/);
  assert.throws(
    () => optionsOf(["--registry=localhost", "--platforms=arm"]),
    /--platforms is "arm"; expected/,
  );
  assert.throws(() => optionsOf(["--push"]), /Unknown option '--push'/);
});
