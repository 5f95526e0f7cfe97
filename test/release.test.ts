import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { optionsOf } from "../.ci/release/options.ts";
import { scratchDir } from "../node/lib/testing/scratch.ts";
import { checkout, packageVersion } from "./release/version.ts";

test("the release command accepts registry names that both docker and helm understand, and names invalid options", () => {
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

test("a tag with a suffix is published as a prerelease, separately from the final release", (t) => {
  const workflow = parse(readFileSync(join(checkout, ".github/workflows/release.yml"), "utf8"));
  const scripts: readonly string[] = workflow.jobs.release.steps.flatMap(
    ({ run }: { run?: string }) => run ?? [],
  );
  // The steps that depend on the tag run in one shell, in which the publishing commands only print their arguments.
  const steps = scripts.filter((script) => /GITHUB_REF_NAME|npm run release/.test(script));
  const script = `npm() { echo "$@"; }; gh() { echo "$@"; }\n${steps.join('\n. "$GITHUB_ENV"\n')}`;
  const published = (GITHUB_REF_NAME: string) => {
    const GITHUB_ENV = join(scratchDir(t), "variables");
    writeFileSync(GITHUB_ENV, "");
    const env = { PATH: process.env["PATH"], GITHUB_REPOSITORY_OWNER: "Team", GITHUB_REF_NAME, GITHUB_ENV };
    const { status, stdout } = spawnSync("bash", ["-ec", script], { cwd: checkout, env, encoding: "utf8" });
    const registry = /--registry \S+?(\/.*)/.exec(stdout)?.[1];
    if (registry !== undefined) optionsOf([`--registry=localhost${registry}`]);
    return [status, registry, /--prerelease=(\w+)/.exec(stdout)?.[1]];
  };
  const tag = `v${packageVersion()}`;
  assert.deepEqual(published(tag), [0, "/team", "false"]);
  assert.deepEqual(published(`${tag}-rc.1`), [0, "/team/prerelease/rc.1", "true"]);
  for (const wrong of [`${tag}1`, "v0.0.1-rc.1"])
    assert.deepEqual(published(wrong), [1, undefined, undefined]);
});
