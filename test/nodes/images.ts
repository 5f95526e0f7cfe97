// Builds the images from the unchanged Dockerfile without a registry. Local stand-ins are tagged with the base images'
// names.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import {
  access,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  stat,
  writeFile,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { must } from "../../node/lib/assert.ts";
import { buildVersion, compatibleVersion } from "../../node/lib/version.ts";
import { installNode } from "../install/npm.ts";
import type { releases } from "../release/version.ts";
import { debianTool } from "../tools/debian.ts";
import { exclusively, toolCache } from "../tools/lock.ts";
import { toolPath } from "../tools/toolchain.ts";
import { run } from "./shell.ts";

const root = join(import.meta.dirname, "..", "..");
const nextPatchVersion = buildVersion.replace(/\d+$/, (patch) => String(Number(patch) + 1));
export const images = {
  pause: "localhost/etcdlike-bed/pause:1",
  member: `localhost/etcdlike:${buildVersion}`,
  operator: `localhost/etcdlike-operator:${buildVersion}`,
  /** etcd 3.7 as /bin/etcd, 3.5 to 3.7 as /bin/etcd-VERSION, etcdctl, and the application of `go/`. kubeadm reads the tag. */
  etcd: "localhost/etcdlike-bed/etcd:3.7.5",
  /** The image that replaces etcd's, under the name that kubeadm needs. */
  likeEtcd: `localhost/etcdlike-kubeadm/etcd:${compatibleVersion}-${buildVersion}`,
  /** The member image, patched to report a different version. */
  nextMember: `localhost/etcdlike:${nextPatchVersion}`,
} as const;
export const memberVersions = { member: compatibleVersion, nextMember: `${compatibleVersion}1` } as const;

const keptMax = 3;
/** The Dockerfile's base images, which get stand-ins. */
export const baseImages = baseImagesOf(readFileSync(join(root, "Dockerfile"), "utf8"));

function baseImagesOf(dockerfile: string) {
  const imageOf = (name: string) =>
    must(new RegExp(`^FROM (\\S+/${name}:\\S+)`, "m").exec(dockerfile)?.[1], "the Dockerfile has this base", {
      name,
    });
  return { debian: imageOf("debian"), node: imageOf("node"), etcd: imageOf("etcd") };
}

/** Builds the images if their sources changed. Returns the archives' paths. */
export async function buildImages(): Promise<readonly string[]> {
  await prepareBases();
  return exclusively("images", build);
}

/** Creates the stand-ins for the Dockerfile's base images that are missing. */
export async function prepareBases(): Promise<void> {
  for (const tool of ["buildah", "debootstrap", "busybox"]) await debianTool(tool);
  await exclusively("images", () => buildBases(baseImages));
}

async function build(): Promise<readonly string[]> {
  const directory = join(toolCache, `images-${await sourceKey()}`);
  if (await exists(join(directory, "complete"))) return archivesIn(directory);
  const building = await mkdtemp(join(toolCache, ".building-images-"));
  try {
    for (const [target, image] of [
      ["node", images.member],
      ["operator", images.operator],
    ] as const) {
      await buildTarget({ context: root, target, image });
      await archive(image, join(building, `${target}.tar`));
    }
    const next = (await buildah("from", "--pull-never", images.member)).trim();
    const edit = `s/"${memberVersions.member}"/"${memberVersions.nextMember}"/`;
    const replace = `sed -i '${edit}' /opt/etcdlike/node/*.js`;
    await buildah("run", "--isolation", "chroot", "--user", "0", next, "--", "sh", "-c", replace);
    await buildah("commit", "--quiet", "--rm", next, images.nextMember);
    await archive(images.nextMember, join(building, "next-node.tar"));
    const pause = (await buildah("from", "scratch")).trim();
    await buildah("copy", pause, await debianTool("busybox"), "/bin/busybox");
    await buildah("config", "--entrypoint", '["/bin/busybox", "sleep", "2147483647"]', pause);
    await buildah("commit", "--rm", pause, images.pause);
    await archive(images.pause, join(building, "pause.tar"));
    await writeFile(join(building, "complete"), "");
    await rename(building, directory);
  } finally {
    await rm(building, { recursive: true, force: true });
  }
  await removeOld();
  return archivesIn(directory);
}

/** Builds both images of a released commit from git history, once. Returns the archives' paths. */
export async function releasedImages({
  commit,
  version,
}: (typeof releases)[number]): Promise<readonly string[]> {
  await prepareBases();
  const directory = join(toolCache, `released-images-${commit}`);
  await exclusively("images", async () => {
    if (await exists(directory)) return;
    const building = await mkdtemp(join(toolCache, ".building-images-"));
    try {
      await run("git", "-C", root, "archive", "--output", join(building, "source"), commit);
      await run("tar", "-xf", join(building, "source"), "-C", building);
      await buildBases(baseImagesOf(await readFile(join(building, "Dockerfile"), "utf8")));
      await mkdir(join(building, "archives"));
      for (const [target, current] of [
        ["node", images.member],
        ["operator", images.operator],
      ] as const) {
        const image = current.replace(buildVersion, version);
        await buildTarget({ context: building, target, image });
        await archive(image, join(building, "archives", `${target}.tar`));
      }
      await rename(join(building, "archives"), directory);
    } finally {
      await rm(building, { recursive: true, force: true });
    }
  });
  return archivesIn(directory);
}

/** Builds `images.etcd` into a docker-archive file. */
export async function buildEtcdImage(file: string): Promise<void> {
  await prepareBases();
  const container = (await buildah("from", "--pull-never", baseImages.debian)).trim();
  for (const tool of ["etcd-3.5", "etcd", "etcd-3.7", "etcdctl", "application"]) {
    const name = tool === "etcd" ? "etcd-3.6" : tool;
    await buildah("copy", "--quiet", container, await toolPath(tool), `/bin/${name}`);
  }
  await buildah("copy", "--quiet", container, await toolPath("etcd-3.7"), "/bin/etcd");
  await buildah("commit", "--quiet", "--rm", container, images.etcd);
  await archive(images.etcd, file);
}

/** Builds `images.likeEtcd` into a docker-archive file. */
export async function buildLikeEtcdImage(file: string): Promise<void> {
  await prepareBases();
  await buildTarget({ context: root, target: "like-etcd", image: images.likeEtcd });
  await archive(images.likeEtcd, file);
}

interface Target {
  /** The checkout. */
  readonly context: string;
  readonly target: "node" | "like-etcd" | "like-bitnami" | "operator";
  readonly image: string;
}

/** Builds one image of the Dockerfile into buildah's storage. The bases must exist. */
export async function buildTarget({ context, target, image }: Target): Promise<void> {
  await buildah(
    "bud",
    "--pull-never",
    "--network=host",
    "--layers",
    "--target",
    target,
    "--tag",
    image,
    context,
  );
}

/** Each version of the sources takes almost 1 GiB of archives. The newest few are kept for other checkouts. */
async function removeOld(): Promise<void> {
  const directories = (await readdir(toolCache)).filter((name) => name.startsWith("images-"));
  const aged = await Promise.all(
    directories.map(async (name) => ({ name, builtMs: (await stat(join(toolCache, name))).mtimeMs })),
  );
  for (const { name } of aged.toSorted((a, b) => b.builtMs - a.builtMs).slice(keptMax)) {
    await rm(join(toolCache, name), { recursive: true, force: true });
  }
}

async function archivesIn(directory: string): Promise<readonly string[]> {
  return (await readdir(directory))
    .filter((name) => name.endsWith(".tar"))
    .map((name) => join(directory, name));
}

async function archive(image: string, file: string): Promise<void> {
  await buildah("push", image, `docker-archive:${file}:${image}`);
}

async function buildah(...args: readonly string[]): Promise<string> {
  const [command = "", ...rest] = args;
  const isolation = command === "bud" ? ["--isolation", "chroot"] : [];
  return run("buildah", command, ...isolation, ...rest);
}

/**
 * Builds Debian with debootstrap. The Node base adds Node from npm's platform package, npm, and this machine's CA
 * certificates.
 */
async function buildBases({ debian, node, etcd }: typeof baseImages): Promise<void> {
  const present = await run("buildah", "images", "--format", "{{.Name}}:{{.Tag}}");
  if (!present.includes(debian)) await buildDebianBase(debian);
  if (!present.includes(node)) await buildNodeBase(node, debian);
  if (!present.includes(etcd)) await buildEtcdBase(etcd);
}

/** Returns the first part of an image's tag, such as `trixie` or `26.15.1`. */
function versionOf(image: string): string {
  return image.replace(/^.*:|-.*$/g, "");
}

/** The image holds an etcdctl built from etcd's sources, at the same path as in etcd's official image. */
async function buildEtcdBase(name: string): Promise<void> {
  const container = (await run("buildah", "from", "scratch")).trim();
  await run("buildah", "copy", "--quiet", container, await toolPath("etcdctl"), "/usr/local/bin/etcdctl");
  await run("buildah", "commit", "--quiet", "--rm", container, name);
}

async function buildDebianBase(name: string): Promise<void> {
  await mkdir(toolCache, { recursive: true });
  const work = await mkdtemp(join(toolCache, ".building-base-"));
  try {
    const system = join(work, "root");
    await run("debootstrap", "--variant=minbase", versionOf(name), system);
    for (const part of ["var/cache/apt/archives", "var/lib/apt/lists"]) {
      await rm(join(system, part), { recursive: true, force: true });
    }
    const container = (await run("buildah", "from", "scratch")).trim();
    await run("buildah", "add", "--quiet", container, system, "/");
    await commit(container, name, ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function buildNodeBase(name: string, debian: string): Promise<void> {
  const container = (await run("buildah", "from", "--pull-never", debian)).trim();
  const node = join(await installNode(versionOf(name)), "node");
  const npmProgram = await realpath((await run("sh", "-c", "command -v npm")).trim());
  const npm = join(dirname(npmProgram), "..");
  await run("buildah", "copy", "--quiet", container, node, "/usr/local/bin/node");
  await run("buildah", "copy", "--quiet", container, npm, "/usr/local/lib/node_modules/npm");
  const links = ["npm", "npx"].map(
    (name) => `ln -sf ../lib/node_modules/npm/bin/${name}-cli.js /usr/local/bin/${name}`,
  );
  const script = [...links, "apt-get update", "apt-get install --yes libatomic1"].join(" && ");
  await run("buildah", "run", "--isolation", "chroot", "--network=host", container, "sh", "-c", script);
  // Only this stand-in has these settings: during the build, npm uses the same registry and CA as this machine.
  const settings = [`NPM_CONFIG_REGISTRY=${(await run("npm", "config", "get", "registry")).trim()}`];
  const caFile = process.env["NODE_EXTRA_CA_CERTS"];
  if (caFile !== undefined) {
    await run("buildah", "copy", "--quiet", container, caFile, "/etc/ssl/certs/bed.pem");
    settings.push("NODE_EXTRA_CA_CERTS=/etc/ssl/certs/bed.pem");
  }
  await commit(container, name, settings);
}

async function commit(container: string, name: string, env: readonly string[]): Promise<void> {
  await run("buildah", "config", ...env.flatMap((setting) => ["--env", setting]), container);
  await run("buildah", "commit", "--quiet", "--rm", container, name);
}

/** Returns a hash of all files that determine the images' contents. */
async function sourceKey(): Promise<string> {
  const tracked = (await run("git", "-C", root, "ls-files", "-co", "--exclude-standard"))
    .split("\n")
    .filter((name) => /^(node|operator|proto\/gen)\//.test(name) && !/\.test\.ts$|\/testing\//.test(name));
  const files = [
    ...tracked,
    "Dockerfile",
    ".dockerignore",
    "package.json",
    "package-lock.json",
    "tsconfig.json",
  ];
  const hash = createHash("sha256");
  for (const file of files.sort()) {
    if (await exists(join(root, file))) hash.update(file).update(await readFile(join(root, file)));
  }
  hash.update(await readFile(join(import.meta.dirname, "images.ts")));
  return hash.digest("hex").slice(0, 16);
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
