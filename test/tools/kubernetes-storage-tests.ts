// Builds the storage tests of Kubernetes' API server (the Go module k8s.io/apiserver). They embed etcd through one
// package, which `go/kubernetes-storage` replaces with one that starts `etcd` from the PATH. The module versions and the
// compiler flags are those of the tool family "kubernetes-newest", so the two builds share Go's build cache.
import { createHash } from "node:crypto";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { assert } from "../../node/lib/assert.ts";
import { copyModule, go } from "./go-modules.ts";
import { builtOnce } from "./lock.ts";

const apiserver = "k8s.io/apiserver";
const packages = ["etcd3", "cacher", "storagebackend/factory"];
const moduleFiles = ["go.mod", "go.sum"].map((file) =>
  join(import.meta.dirname, "go", "kubernetes-newest", file),
);
const testServer = join(import.meta.dirname, "go", "kubernetes-storage", "test_server.go");

/** One test file names the type of the embedded server's configuration. */
const replacements = [
  ['\t"go.etcd.io/etcd/server/v3/embed"\n', ""],
  ["*embed.Config", "*testserver.Config"],
] as const;

/** Returns the paths of the test programs, one for each package. They are built first if the tool cache does not have them. */
export async function buildKubernetesStorageTests(): Promise<readonly string[]> {
  const hash = createHash("sha256").update(JSON.stringify([packages, replacements, process.arch]));
  for (const file of [...moduleFiles, testServer]) hash.update(readFileSync(file));
  const directory = await builtOnce(`kubernetes-storage-${hash.digest("hex").slice(0, 16)}`, build);
  return packages.map((path) => join(directory, `${basename(path)}.test`));
}

async function build(output: string, scratch: string): Promise<void> {
  for (const file of moduleFiles) cpSync(file, join(scratch, basename(file)));
  copyModule(scratch, apiserver, join(scratch, "apiserver"));
  go(scratch, ["mod", "edit", `-replace=${apiserver}=./apiserver`]);
  const etcd3 = join(scratch, "apiserver", "pkg", "storage", "etcd3");
  rmSync(join(etcd3, "testserver"), { recursive: true });
  cpSync(testServer, join(etcd3, "testserver", basename(testServer)));
  let text = readFileSync(join(etcd3, "store_test.go"), "utf8");
  for (const [from, to] of replacements) {
    assert(text.includes(from), "store_test.go lacks the text that is replaced", { from });
    text = text.replace(from, to);
  }
  writeFileSync(join(etcd3, "store_test.go"), text);
  const paths = packages.map((path) => `${apiserver}/pkg/storage/${path}`);
  go(scratch, ["test", "-c", "-vet=off", "-trimpath", "-ldflags=-s -w", "-o", `${output}/`, ...paths]);
}
