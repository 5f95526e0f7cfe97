// A registry on loopback, and what `npm run release` needs to push to it: docker buildx with a real BuildKit, helm and
// syft. BuildKit finds the stand-ins for the base images in the same registry.
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { type Background, startInBackground } from "../tools/background.ts";
import { condaTool } from "../tools/conda.ts";
import { debianTool } from "../tools/debian.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { toolPath } from "../tools/toolchain.ts";
import { inNodeNetwork, type KubeNode } from "./harness.ts";
import { baseImages, prepareBases } from "./images.ts";
import { attempt, run } from "./shell.ts";

export class LoopbackRegistry {
  /** 127.0.0.1:PORT */
  readonly address: string;
  readonly #directory: string;
  readonly #processes: Background[] = [];

  private constructor(directory: string, port: number) {
    this.#directory = directory;
    this.address = `127.0.0.1:${port}`;
  }

  /** All state and logs go into `directory`. */
  static async start(directory: string): Promise<LoopbackRegistry> {
    const registry = new LoopbackRegistry(directory, await freePort());
    const config = {
      version: "0.1",
      storage: { filesystem: { rootdirectory: join(directory, "storage") } },
      http: { addr: registry.address },
    };
    await writeFile(join(directory, "registry.json"), JSON.stringify(config));
    await registry.serve();
    return registry;
  }

  /** Serves the registry on the host's loopback interface, or on a node's, which is in a separate network namespace. */
  async serve(node?: KubeNode): Promise<void> {
    const command = [
      await debianTool("registry"),
      ["serve", join(this.#directory, "registry.json")],
    ] as const;
    const server = this.#start(
      `registry-${node?.name ?? "host"}`,
      node === undefined ? command : inNodeNetwork(node, ...command),
    );
    await eventually("the registry listens", async () => server.tail().includes("listening on"));
  }

  /** Starts BuildKit. Returns the variables, as NAME=VALUE, with which `docker buildx` uses it and all tools are found. */
  async startBuilder(): Promise<readonly string[]> {
    await prepareBases();
    const mirrors = new Set<string>();
    for (const image of Object.values(baseImages)) {
      const [host, ...path] = image.split("/");
      await run("buildah", "push", "--tls-verify=false", image, `docker://${this.address}/${path.join("/")}`);
      mirrors.add(`[registry."${host}"]\nmirrors = ["${this.address}"]\n`);
    }
    const config = join(this.#directory, "buildkitd.toml");
    await writeFile(config, [...mirrors, `[registry."${this.address}"]\nhttp = true\n`].join(""));
    const socket = `unix://${join(this.#directory, "buildkit.sock")}`;
    this.#start("buildkitd", [
      await toolPath("buildkitd"),
      [
        ...[`--config=${config}`, `--root=${join(this.#directory, "buildkit")}`, `--addr=${socket}`],
        ...[
          "--containerd-worker=false",
          "--oci-worker-net=host",
          `--oci-worker-binary=${await debianTool("runc")}`,
        ],
      ],
    ]);

    const docker = join(this.#directory, "docker");
    await mkdir(join(docker, "cli-plugins"), { recursive: true });
    await symlink(await condaTool("docker-buildx"), join(docker, "cli-plugins", "docker-buildx"));
    const tools = [await condaTool("docker"), await condaTool("syft"), await kubernetesTool("helm")];
    const env = [
      `PATH=${tools.map((tool) => dirname(tool)).join(":")}:${process.env["PATH"]}`,
      `DOCKER_CONFIG=${docker}`,
      ...["CACHE", "CONFIG", "DATA"].map(
        (kind) => `HELM_${kind}_HOME=${join(this.#directory, "helm", kind)}`,
      ),
    ];
    await run("env", ...env, "docker", "buildx", "create", "--use", "--name=test", "--driver=remote", socket);
    await eventually("BuildKit runs", async () =>
      /^Status:\s+running/m.test(await attempt("env", ...env, "docker", "buildx", "inspect", "--bootstrap")),
    );
    return [...env, "BUILDX_BUILDER=test"];
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((child) => child.stop()));
  }

  #start(name: string, [program, args]: readonly [string, readonly string[]]): Background {
    const started = startInBackground(program, args, { logFile: join(this.#directory, `${name}.log`) });
    this.#processes.push(started);
    return started;
  }
}
