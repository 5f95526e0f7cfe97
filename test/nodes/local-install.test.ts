// Tests charts/local-install.sh on the three nodes. kind needs a Docker engine, which may be unavailable, so two small
// scripts replace both: `docker build` builds with buildah, and `kind load` imports into the nodes' containerd.
import assert from "node:assert/strict";
import { copyFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { checkout } from "../release/version.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { adminKubeconfig, ctrFlags, nodes } from "./harness.ts";
import { run } from "./shell.ts";

test("the script creates a Ready cluster, can be run again, and prints commands that work", async (t) => {
  const bin = scratchDir(t);
  const archive = join(bin, "image.tar");
  const programs = {
    docker: [
      '[ "$1" = build ] && shift && exec buildah bud --isolation chroot --pull-never --network=host --layers "$@"',
    ],
    kind: [
      '[ "$*" = "get clusters" ] && exec echo trial',
      '[ "$*" = "load docker-image $3 --name trial" ]',
      `loaded=${bin}/loaded-$(buildah inspect --type image --format '{{.FromImageID}}' "localhost/$3")`,
      '[ -e "$loaded" ] && exit',
      'touch "$loaded"',
      `rm -f ${archive}`,
      `buildah push "localhost/$3" "docker-archive:${archive}:docker.io/library/$3"`,
      ...nodes.map((node) => `ctr ${ctrFlags(node).join(" ")} images import --no-unpack ${archive}`),
    ],
  };
  for (const [name, lines] of Object.entries(programs)) {
    await writeFile(join(bin, name), ["#!/bin/sh -e", ...lines, ""].join("\n"), { mode: 0o755 });
  }
  const tools = [await kubernetesTool("kubectl"), await kubernetesTool("helm")].map((tool) => dirname(tool));
  const env = [
    `PATH=${[bin, ...tools, process.env["PATH"]].join(":")}`,
    `KUBECONFIG=${join(bin, "kubeconfig")}`,
    ...["CACHE", "CONFIG", "DATA"].map((kind) => `HELM_${kind}_HOME=${join(bin, kind)}`),
  ];
  const shell = (command: string) => run("env", "-C", checkout, ...env, "sh", "-c", command);
  await copyFile(adminKubeconfig, join(bin, "kubeconfig"));
  // Without a current context, a command that does not name one fails.
  await shell('kubectl config rename-context "$(kubectl config current-context)" kind-trial');
  await shell("kubectl config unset current-context");

  for (const round of ["first", "second"]) {
    const output = await shell("charts/local-install.sh kind trial");
    assert.match(output, /^example +True +3 /m, round);
    const [, commands = ""] = output.split("Try it:\n");
    assert.equal(await shell(commands), "OK\ngreeting\nhello\n", round);
  }
});
