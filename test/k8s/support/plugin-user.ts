// A user's machine for the kubectl plugin: a home directory, a PATH with kubectl, the plugin and etcdctl, and no other
// variables.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createPki } from "../../../node/common/pki/issuer.ts";
import { checkout, Running } from "../../e2e/support/command.ts";
import { bundledProgram } from "../../tools/bundle.ts";
import { kubernetesTool } from "../../tools/kubectl-helm.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { startControlPlane } from "./control-plane.ts";
import { kubectlFor } from "./kubectl.ts";
import { startPluginCluster } from "./plugin-cluster.ts";

export type Variables = Readonly<Record<string, string>>;

/** The part of an audit event that says who sent a request. */
interface AuditEvent {
  readonly userAgent: string;
  readonly user: { readonly username: string };
  readonly impersonatedUser?: object;
  readonly objectRef?: { readonly resource: string };
}

export async function startPluginUser() {
  const home = await mkdtemp(join(tmpdir(), "etcdlike-user-"));
  const write = async (name: string, content: string | object) => {
    const path = join(home, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, typeof content === "string" ? content : JSON.stringify(content), { mode: 0o700 });
    return path;
  };
  const pki = createPki();
  const validity = { notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 86_400_000 };
  const ca = await pki.createCa("users", validity);
  const certificateOf = (commonName: string) =>
    pki.issue(ca, { commonName, hosts: ["localhost", "127.0.0.1"], ...validity });
  const flags = [`--client-ca-file=${await write("users.crt", ca.certPem)}`];
  const plane = await startControlPlane({ withAudit: true, flags });
  const admin = await kubectlFor(plane.adminKubeconfig);
  const stopCluster = await startPluginCluster(admin, await certificateOf("kubelet"));
  await admin(
    "create",
    "clusterrolebinding",
    "all",
    "--clusterrole=cluster-admin",
    "--group=system:authenticated",
  );

  // The layout of the npm package: the launchers beside the bundle.
  for (const name of ["bin.mjs", "kubectl-bin.mjs", "required-node.mjs"])
    await write(`package/node/${name}`, await readFile(join(checkout, "node", name), "utf8"));
  const programs = {
    "package/dist": dirname(dirname(bundledProgram())),
    "bin/kubectl-etcdlike": join(home, "package", "node", "kubectl-bin.mjs"),
    "bin/etcdctl": await toolPath("etcdctl"),
    "bin/node": process.execPath,
    "kubectl-bin/kubectl": await kubernetesTool("kubectl"),
  };
  for (const [name, target] of Object.entries(programs)) {
    await mkdir(dirname(join(home, name)), { recursive: true });
    await symlink(target, join(home, name));
  }
  const start = (command: readonly string[], variables: Variables) => {
    const all = { HOME: home, PATH: `${home}/bin:${home}/kubectl-bin`, ...variables };
    const words = Object.entries(all).map(([name, value]) => `${name}=${value}`);
    return new Running(["env", "-i", ...words, ...command], { cwd: home, timeoutMs: 60_000 });
  };
  const audited = async () =>
    (await readFile(join(plane.dir, "audit.log"), "utf8"))
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as AuditEvent)
      .filter(({ objectRef }) => objectRef?.resource === "etcdlikeclusters");
  const senderOf = async (userAgent: string) => {
    const event = (await audited()).findLast((one) => one.userAgent.startsWith(userAgent));
    return { username: event?.user.username, impersonated: event?.impersonatedUser };
  };
  const trusted = { server: plane.server, "certificate-authority-data": btoa(plane.ca) };

  return {
    home,
    plane,
    admin,
    ca,
    certificateOf,
    write,
    start,

    /** Returns a kubeconfig whose cluster has these fields on top of the API server's address and CA. */
    configOf: (user: object = { token: plane.adminToken }, cluster: object = {}) => ({
      apiVersion: "v1",
      kind: "Config",
      "current-context": "main",
      clusters: [{ name: "main", cluster: { ...trusted, ...cluster } }],
      users: [{ name: "main", user }],
      contexts: [{ name: "main", context: { cluster: "main", user: "main" } }],
    }),

    /** Creates a ServiceAccount, and returns a token for it. */
    async tokenOf(name: string): Promise<string> {
      await admin("create", "serviceaccount", name);
      return (await admin("create", "token", name)).trim();
    },

    /**
     * Asserts that kubectl reads the cluster, that the plugin reads it and forwards a port, and that the API server
     * authenticates both as the same user. Returns that user. The plugin runs without kubectl in the PATH.
     */
    async assertBothWork(variables: Variables, ...flags: readonly string[]) {
      const kubectl = await start(["kubectl", "get", "elc", "first", ...flags], variables).finished;
      assert.equal(kubectl.code, 0, `kubectl: ${kubectl.stderr}`);
      const command = ["kubectl-etcdlike", "etcdctl", "first", ...flags, "--", "put", "a", "1"];
      const plugin = await start(command, { PATH: `${home}/bin`, ...variables }).finished;
      assert.deepEqual(plugin, { code: 0, stdout: "OK\n", stderr: kubectl.stderr });
      const sender = await senderOf("kubectl-etcdlike");
      assert.deepEqual(sender, await senderOf("kubectl/"));
      return sender;
    },

    /** Asserts that kubectl fails, and that the plugin fails with this message. */
    async assertBothFail(variables: Variables, message: RegExp): Promise<void> {
      const kubectl = await start(["kubectl", "get", "--raw=/api"], variables).finished;
      assert.equal(kubectl.code, 1, kubectl.stdout);
      const { code, stderr } = await start(["kubectl", "etcdlike", "status"], variables).finished;
      assert.match(stderr, message);
      assert.equal(code, 1);
    },

    async stop(): Promise<void> {
      await stopCluster();
      await plane.stop();
      await rm(home, { recursive: true });
    },
  };
}
