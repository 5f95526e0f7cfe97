// The flags of an undo that only Kubernetes objects have.

import { Arguments, type Flags } from "../../../common/cli/flags.ts";
import { type Context, fail } from "../../command.ts";
import type { Selector } from "../../kubernetes/keys.ts";
import type { PlanInput, UndoPlan } from "../undo-plan.ts";

export const objectFlags: Flags = {
  "helm-release": {
    value: "NAME",
    help: "with --namespace, only the objects of this Helm release, wherever they are",
  },
  "cancel-deletion": {
    help: "also stop the deletion of objects that a finalizer or a terminating namespace still holds",
  },
  "encryption-config": {
    value: "FILE",
    help: "kube-apiserver's EncryptionConfiguration, for encrypted objects from a backup",
  },
  "skip-unreadable": { help: "go on without the objects that cannot be decrypted" },
  kubeconfig: { value: "FILE", help: "kubeconfig file (default: $KUBECONFIG, or ~/.kube/config)" },
  context: { value: "NAME", help: "kubeconfig context" },
  // The manual of 0.6.0 has this flag in its commands. It has no effect.
  "controller-manager-stopped": { help: "" },
};

/** Returns undefined for an undo of keys. Rejects if the kubeconfig or the EncryptionConfiguration cannot be read. */
export async function objectPlannerOf(
  { given, environment }: Context,
  selector: Selector | undefined,
): Promise<((input: PlanInput) => Promise<UndoPlan>) | undefined> {
  const foreign = selector === undefined ? Object.keys(objectFlags) : ["include-leased", "allow-kubernetes"];
  const misplaced = foreign.find((name) => given.has(name) && objectFlags[name]?.help !== "");
  if (misplaced !== undefined)
    fail(`--${misplaced} needs ${selector === undefined ? "--namespace or --object" : "--prefix or --key"}`);
  if (selector === undefined) return undefined;
  given.oneOf("object", "helm-release");
  // An empty value, as from an unset shell variable, must not select the whole namespace or another cluster.
  for (const name of Object.keys(objectFlags)) if (given.list(name).includes("")) fail(`--${name} is empty`);
  const [{ apiServerOf }, { decryptorOf }, { planObjects }] = await Promise.all([
    import("../../../common/kube/api-server.ts"),
    import("./decryption.ts"),
    import("./plan.ts"),
  ]);
  const configPath = given.value("encryption-config");
  // The other flags that kubectl has, such as --user, mean etcd here.
  const kubeFlags = new Arguments(given.toArgv(["kubeconfig", "context"]), objectFlags);
  const options = {
    selector,
    release: given.value("helm-release"),
    decrypt: configPath === undefined ? undefined : decryptorOf(configPath),
    server: await apiServerOf(kubeFlags, environment, "etcdlike-undo"),
    cancelsDeletion: given.isSet("cancel-deletion"),
    skipsUnreadable: given.isSet("skip-unreadable"),
  };
  return (input) => planObjects(options, input);
}
