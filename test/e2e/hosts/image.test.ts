// Builds the images from a checkout that has CRLF line endings and that only its owner may read, and runs them as their
// user. Needs root.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { buildTarget, prepareBases } from "../../nodes/images.ts";
import { attempt, run } from "../../nodes/shell.ts";
import { freePorts } from "../../tools/ports.ts";
import { checkout, Running } from "../support/command.ts";

const targets = ["node", "operator"] as const;
type Target = (typeof targets)[number];

const nameOf = (target: Target): string => `etcdlike-image-test-${target}-${process.pid}`;
const entrypoints = new Map<Target, readonly string[]>();
const roots = new Map<Target, string>();

before(async () => {
  await prepareBases();
  const context = await mkdtemp(join(tmpdir(), "image-context-"));
  try {
    const copy = 'git ls-files -zco --exclude-standard | xargs -0 cp --parents -t "$0" && chmod -R go= "$0"';
    await run("env", "-C", checkout, "sh", "-c", copy, context);
    await run("sh", "-c", String.raw`grep -rIlZ "" "$0" | xargs -0 sed -i 's/$/\r/'`, context);
    for (const target of targets) {
      const name = nameOf(target);
      await buildTarget({ context, target, image: `localhost/${name}` });
      await run("buildah", "from", "--pull-never", "--name", name, `localhost/${name}`);
      const { config } = JSON.parse(await run("buildah", "inspect", name)).OCIv1;
      assert.equal(config.User, "65532:65532");
      entrypoints.set(target, config.Entrypoint);
      roots.set(target, (await run("buildah", "mount", name)).trim());
    }
  } finally {
    await rm(context, { recursive: true });
  }
});

after(async () => {
  for (const target of targets) {
    await attempt("buildah", "rm", nameOf(target));
    await attempt("buildah", "rmi", `localhost/${nameOf(target)}`);
  }
});

/**
 * Runs the entrypoint with this command, as `docker run IMAGE COMMAND...` does. The child is the container's main
 * process.
 */
function container(target: Target, ...command: readonly string[]): Running {
  const enter =
    'mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" && exec chroot --userspec=65532:65532 "$0" "$@"';
  return new Running(
    [
      "unshare",
      ...["--mount", "sh", "-c", enter, roots.get(target) ?? ""],
      ...["env", "-i", "PATH=/usr/local/bin:/usr/bin:/bin", ...(entrypoints.get(target) ?? []), ...command],
    ],
    { timeoutMs: 120_000 },
  );
}

async function outputOf(target: Target, ...command: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await container(target, ...command).finished;
  assert.equal(code, 0, stderr);
  return stdout;
}

test("all program files in the images are world-readable", async () => {
  for (const root of roots.values()) {
    const closed = ["(", "-type", "d", "!", "-perm", "-o=rx", "-o", "-type", "f", "!", "-perm", "-o=r", ")"];
    assert.equal(await run("find", `${root}/opt`, `${root}/usr/local/bin`, ...closed), "");
  }
});

for (const [program, dataDir] of [
  [[], "/var/lib/etcdlike/data"],
  [["etcd"], "/etcd-data"],
  [["/usr/local/bin/etcd"], "/var/lib/etcd"],
] as const) {
  test(`the command "${[...program, "--flags"].join(" ")}" runs a member that the image's etcdctl reaches`, async () => {
    const ports = await freePorts();
    const url = `http://127.0.0.1:${ports.client}`;
    const member = container(
      "node",
      ...[...program, `--data-dir=${dataDir}`, `--listen-peer-urls=http://127.0.0.1:${ports.peer}`],
      ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
    );
    await member.printed("ready to serve client requests");
    await outputOf("node", "etcdctl", `--endpoints=${url}`, "--command-timeout=60s", "endpoint", "health");
    member.child.kill("SIGTERM");
    assert.equal((await member.finished).code, 0);
  });
}

test("the image also runs etcdlike subcommands and shell commands", async () => {
  assert.match(await outputOf("node", "version"), /^etcdlike version: /m);
  assert.equal(await outputOf("node", "sh", "-c", "echo 'a  b'"), "a  b\n");
});

test("the operator image prints its help", async () => {
  assert.match(await outputOf("operator", "--help"), /--namespaces/);
});
