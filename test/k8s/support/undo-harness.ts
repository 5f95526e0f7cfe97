// A control plane with controllers for the tests of `etcdlike undo`, and the commands that they share.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { runCommand, startCommand } from "../../e2e/support/command.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, type MemberKind, start } from "../../tools/member.ts";
import { type ControlPlane, startControlPlane } from "./control-plane.ts";
import { startKmsPlugin } from "./kms-plugin.ts";
import { apply, type Cli, kubectlFor } from "./kubectl.ts";
import { crdOf } from "./sample-application.ts";

interface Item {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly ownerReferences?: readonly { readonly uid: string; readonly name: string }[];
    readonly managedFields?: readonly { readonly manager: string }[];
  };
}

const storedKinds =
  "deploy,rs,sts,controllerrevisions,svc,cm,secrets,sa,pvc,roles,ingresses,widgets,databases";

interface Started {
  dir: string;
  member: Member;
  plane: ControlPlane;
  kubectl: Cli;
  stopKms: () => void;
}

export interface UndoHarnessOptions {
  readonly kind: MemberKind;
  readonly prefixFlags?: readonly string[];
  /** The resources that kube-apiserver encrypts, each with its provider. */
  readonly encrypted?: Readonly<Record<string, "aescbc" | "aesgcm" | "secretbox" | "kms">>;
}

/** Registers the hooks that start and stop the control plane. It has the CRDs Widget, Database and Gadget. Call this in a suite. */
export function undoHarness({ kind, prefixFlags = [], encrypted }: UndoHarnessOptions) {
  const started: Partial<Started> = {};
  const get = <K extends keyof Started>(name: K) =>
    must(started[name], "the harness has started") as Started[K];

  before(async () => {
    const dir = await mkdtemp(join(tmpdir(), "etcdlike-undo-"));
    started.dir = dir;
    started.member = await start({ kind });
    const flags = [`--etcd-servers=${started.member.clientUrl}`, ...prefixFlags];
    started.stopKms = await startKmsPlugin(kmsEndpointIn(dir));
    if (encrypted !== undefined) flags.push(await encryptionFlag(dir, encrypted));
    const crds = join(dir, "crds.json");
    const items = [
      crdOf("Widget", "Namespaced"),
      crdOf("Database", "Namespaced", { hasStatus: true }),
      crdOf("Gadget", "Cluster"),
    ];
    await writeFile(crds, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    started.plane = await startControlPlane({ storage: { flags }, withCrds: crds, withControllers: true });
    started.kubectl = await kubectlFor(started.plane.adminKubeconfig);
  });
  after(async () => {
    await started.plane?.stop();
    await started.member?.stop();
    started.stopKms?.();
    await rm(get("dir"), { recursive: true, force: true });
  });

  const kubectl = (...args: readonly string[]) => get("kubectl")(...args);
  const create = async (...objects: readonly object[]) => {
    const { code, stderr } = await apply(get("kubectl"), ...objects);
    assert.equal(code, 0, stderr);
  };
  const itemsOf = async (namespace: string, kinds: string): Promise<readonly Item[]> =>
    JSON.parse(await kubectl("get", kinds, "-n", namespace, "-o", "json", "--show-managed-fields")).items;
  const uidsOf = async (namespace: string, kinds = storedKinds) =>
    Object.fromEntries(
      (await itemsOf(namespace, kinds)).map(({ kind, metadata }) => [
        `${kind}/${metadata.name}`,
        metadata.uid,
      ]),
    );
  /** Returns the names of the objects, each with the names of its owners. An owner with another UID has a question mark. */
  const treeOf = async (namespace: string) => {
    const items = await itemsOf(namespace, storedKinds);
    const uids = [
      await field(namespace, `namespace/${namespace}`, ".metadata.uid"),
      ...items.map(({ metadata }) => metadata.uid),
    ];
    return items.map(({ kind, metadata: { name, ownerReferences = [] } }) =>
      [
        `${kind}/${name}`,
        ...ownerReferences.map((owner) => `${owner.name}${uids.includes(owner.uid) ? "" : "?"}`),
      ].join(" < "),
    );
  };
  const field = (namespace: string, object: string, path: string) =>
    kubectl("get", object, "-n", namespace, "-o", `jsonpath={${path}}`);
  const patch = (namespace: string, object: string, body: object, ...flags: readonly string[]) =>
    kubectl("patch", object, "-n", namespace, "--type=merge", `--patch=${JSON.stringify(body)}`, ...flags);
  const revision = async (): Promise<number> =>
    JSON.parse(await etcdctl(get("member"), "get", "none", "-w", "json")).header.revision;
  const connection = () => [
    `--endpoints=${get("member").endpoint}`,
    `--kubeconfig=${get("plane").adminKubeconfig}`,
    ...prefixFlags,
  ];
  const undo = (target: number, ...flags: readonly string[]) =>
    runCommand(["undo", `--to-revision=${target}`, "--yes", ...connection(), ...flags], {
      timeoutMs: 300_000,
    });
  const mustUndo = async (target: number, ...flags: readonly string[]) => {
    const { code, stdout, stderr } = await undo(target, ...flags);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  /** Runs `meanwhile` between the preview and the confirmation. */
  const undoAfter = async (
    meanwhile: () => Promise<unknown>,
    target: number,
    ...flags: readonly string[]
  ) => {
    const command = startCommand(["undo", `--to-revision=${target}`, ...connection(), ...flags]);
    await command.printed("Apply these changes?");
    await meanwhile();
    command.child.stdin.end("y\n");
    return command.finished;
  };
  const untilPods = (namespace: string, count: number) =>
    eventually(`${namespace} has ${count} Pods of existing owners`, async () => {
      const owners = Object.values(await uidsOf(namespace, "rs,sts"));
      const pods = await itemsOf(namespace, "pods");
      const isOwned = ({ metadata }: Item) => owners.includes(metadata.ownerReferences?.[0]?.uid ?? "");
      return pods.length === count && pods.every(isOwned);
    });
  const untilDefaults = (namespace: string) =>
    eventually(async () => Object.keys(await uidsOf(namespace, "sa,cm")).length >= 2);
  const ownedBy = async (namespace: string, object: string, apiVersion: string) => {
    const [kind, name] = object.split("/");
    return [{ apiVersion, kind, name, uid: await field(namespace, object, ".metadata.uid") }];
  };
  /** The garbage collector works through a queue, so it has judged all earlier objects once it has deleted this one. */
  const untilCollected = async (namespace: string) => {
    const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: "none", uid: "0" }];
    await create({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { namespace, name: "probe", ownerReferences },
    });
    await eventually(async () => !("ConfigMap/probe" in (await uidsOf(namespace, "cm"))));
  };

  return {
    get,
    kubectl,
    create,
    itemsOf,
    uidsOf,
    treeOf,
    connection,
    patch,
    field,
    revision,
    undo,
    mustUndo,
    undoAfter,
    untilPods,
    untilDefaults,
    ownedBy,
    untilCollected,
  };
}

function kmsEndpointIn(dir: string): string {
  return `unix://${join(dir, "kms.sock")}`;
}

/** Writes encryption.json. */
async function encryptionFlag(
  dir: string,
  encrypted: NonNullable<UndoHarnessOptions["encrypted"]>,
): Promise<string> {
  const keys = () => [{ name: "key1", secret: randomBytes(32).toString("base64") }];
  const config = {
    apiVersion: "apiserver.config.k8s.io/v1",
    kind: "EncryptionConfiguration",
    resources: Object.entries(encrypted).map(([resource, provider]) => ({
      resources: [resource],
      providers: [
        {
          [provider]:
            provider === "kms"
              ? { apiVersion: "v2", name: "plugin", endpoint: kmsEndpointIn(dir), timeout: "30s" }
              : { keys: keys() },
        },
      ],
    })),
  };
  await writeFile(join(dir, "encryption.json"), JSON.stringify(config));
  return `--encryption-provider-config=${join(dir, "encryption.json")}`;
}
