// Runs containers with runc and Docker's defaults, each with an address in the suite's network.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, type TestContext } from "node:test";
import { type Finished, Running } from "../e2e/support/command.ts";
import { attempt, run } from "../nodes/shell.ts";
import { type Link, Network } from "../tools/network.ts";
import { type ImageTarget, imageOf } from "./inputs.ts";

/** A root file system, and the defaults of its containers. */
export interface Image {
  readonly root: string;
  readonly user?: string;
  readonly workDir?: string;
  readonly entrypoint?: readonly string[];
  readonly env?: readonly string[];
}

export interface ContainerOptions {
  readonly command?: readonly string[];
  /** Replaces the image's, as a Pod's `command` does. */
  readonly entrypoint?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** UID[:GID]. */
  readonly user?: string;
  /** Maps paths in the container to paths of this machine. */
  readonly volumes?: Readonly<Record<string, string>>;
  /** Other hosts' addresses, by name. */
  readonly hosts?: Readonly<Record<string, string>>;
  readonly isReadOnly?: boolean;
  /** Adds the capabilities and the writable cgroups that systemd needs. */
  readonly hasSystemd?: boolean;
  readonly link?: Link;
}

const defaultCapabilities =
  "CHOWN DAC_OVERRIDE FOWNER FSETID KILL SETGID SETUID SETPCAP NET_BIND_SERVICE SYS_CHROOT";
const defaultPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const lifetimeMs = 600_000;

export const network = new Network();
const mountedImages: string[] = [];

after(async () => {
  network.stop();
  for (const name of mountedImages) await attempt("buildah", "rm", name);
});

/** Returns one of the images that the suite has built from the Dockerfile. */
export async function builtImage(target: ImageTarget): Promise<Image> {
  const name = (await run("buildah", "from", "--pull-never", imageOf(target))).trim();
  mountedImages.push(name);
  const { config } = JSON.parse(await run("buildah", "inspect", name)).OCIv1;
  assert.deepEqual(Object.keys(config.Volumes ?? {}), target === "node" ? ["/var/lib/etcdlike"] : []);
  const root = (await run("buildah", "mount", name)).trim();
  return {
    root,
    user: config.User,
    workDir: config.WorkingDir,
    entrypoint: config.Entrypoint,
    env: config.Env,
  };
}

export class Container {
  readonly process: Running;
  readonly address: string;
  /** The container's files, without its volumes. */
  readonly root: string;
  readonly #id: string;

  private constructor(bundle: string, link: Link) {
    this.#id = basename(bundle);
    this.address = link.address;
    this.root = join(bundle, "root");
    this.process = new Running(["runc", "run", "--bundle", bundle, this.#id], {
      timeoutMs: lifetimeMs,
    });
  }

  /** Starts a container that is removed when the test ends. */
  static async start(t: TestContext, image: Image, options: ContainerOptions = {}): Promise<Container> {
    const bundle = mkdtempSync(join(tmpdir(), "etcdlike-container-"));
    const [root = "", upper, work] = ["root", "upper", "work"].map((name) => join(bundle, name));
    for (const dir of [root, upper, work]) mkdirSync(dir as string, { mode: 0o755 });
    await run(
      "mount",
      "-t",
      "overlay",
      "overlay",
      "-o",
      `lowerdir=${image.root},upperdir=${upper},workdir=${work}`,
      root,
    );
    const link = options.link ?? (await network.addLink());
    const hosts = Object.entries({ localhost: "127.0.0.1", etcd: link.address, ...options.hosts });
    mkdirSync(join(root, "etc"), { recursive: true });
    writeFileSync(
      join(root, "etc", "hosts"),
      hosts.map(([name, address]) => `${address} ${name}\n`).join(""),
    );
    writeFileSync(
      join(bundle, "config.json"),
      JSON.stringify(specOf(image, { ...options, link }, basename(bundle))),
    );
    const container = new Container(bundle, link);
    t.after(async () => {
      await attempt("runc", "delete", "--force", basename(bundle));
      await container.process.finished;
      await run("umount", "--lazy", root);
      rmSync(bundle, { recursive: true });
    });
    return container;
  }

  get endpoint(): string {
    return `${this.address}:2379`;
  }

  get log(): string {
    return this.process.stdout + this.process.stderr;
  }

  async ready(): Promise<this> {
    await this.process.printed("ready to serve client requests");
    return this;
  }

  /** Runs a command as `docker exec` does, and returns its output. Rejects if it fails. */
  exec(...command: readonly string[]): Promise<string> {
    return run("runc", "exec", this.#id, ...command);
  }

  /** Sends SIGTERM to the container's first process, and waits for its exit. */
  async stop(): Promise<Finished> {
    await run("runc", "kill", this.#id, "TERM");
    return this.process.finished;
  }
}

function specOf(image: Image, options: ContainerOptions & { link: Link }, id: string) {
  const [uid = 0, gid = 0] = (options.user ?? (image.user || "0")).split(":").map(Number);
  const names = `${defaultCapabilities}${options.hasSystemd ? " SYS_ADMIN NET_ADMIN SYS_PTRACE" : ""}`;
  const bounding = names.split(" ").map((name) => `CAP_${name}`);
  const granted = uid === 0 ? bounding : [];
  const mount = (destination: string, type: string, ...flags: readonly string[]) => ({
    destination,
    type,
    source: type,
    options: ["nosuid", ...flags],
  });
  return {
    ociVersion: "1.0.2",
    root: { path: "root", readonly: options.isReadOnly ?? false },
    process: {
      user: { uid, gid },
      args: [...(options.entrypoint ?? image.entrypoint ?? []), ...(options.command ?? [])],
      env: [
        ...(image.env ?? [defaultPath]),
        ...Object.entries(options.env ?? {}).map((pair) => pair.join("=")),
      ],
      cwd: image.workDir || "/",
      capabilities: { bounding, effective: granted, permitted: granted },
    },
    mounts: [
      mount("/proc", "proc", "noexec"),
      mount("/dev", "tmpfs", "mode=755"),
      mount("/dev/shm", "tmpfs", "noexec", "mode=1777"),
      mount("/sys", "sysfs", "noexec", "ro"),
      mount("/sys/fs/cgroup", "cgroup", "noexec", options.hasSystemd ? "rw" : "ro"),
      ...Object.entries(options.volumes ?? {}).map(([destination, source]) => ({
        destination,
        source,
        type: "bind",
        options: ["rbind"],
      })),
    ],
    linux: {
      namespaces: [
        ...["pid", "mount", "ipc", "uts", "cgroup"].map((type) => ({ type })),
        { type: "network", path: options.link.namespace },
      ],
      cgroupsPath: id,
      readonlyPaths: ["/proc/sys", "/proc/sysrq-trigger"],
    },
  };
}
