// Builds the storage tests of Kubernetes' API server (the Go module k8s.io/apiserver). They embed etcd through one
// package, which `go/kubernetes-storage` replaces with one that starts `etcd` from the PATH. The module versions and the
// compiler flags are those of the tool family "kubernetes-newest", so the two builds share Go's build cache.
import { createHash } from "node:crypto";
import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { copyModule, go } from "./go-modules.ts";
import { builtOnce } from "./lock.ts";

const apiserver = "k8s.io/apiserver";
const packages = ["etcd3", "cacher", "storagebackend/factory"];
const moduleFiles = ["go.mod", "go.sum"].map((file) =>
  join(import.meta.dirname, "go", "kubernetes-newest", file),
);
const testServer = join(import.meta.dirname, "go", "kubernetes-storage", "test_server.go");

/** Some test files name the type of the embedded server's configuration, which the replacement has too. */
const embedImport = {
  from: '"go.etcd.io/etcd/server/v3/embed"',
  to: `embed "${apiserver}/pkg/storage/etcd3/testserver"`,
};

/** Returns the paths of the test programs, one for each package. They are built first if the tool cache does not have them. */
export async function buildKubernetesStorageTests(): Promise<readonly string[]> {
  const hash = createHash("sha256").update(JSON.stringify([packages, embedImport, process.arch]));
  for (const file of [...moduleFiles, testServer]) hash.update(readFileSync(file));
  const directory = await builtOnce(`kubernetes-storage-${hash.digest("hex").slice(0, 16)}`, build);
  return packages.map((path) => join(directory, `${basename(path)}.test`));
}

async function build(output: string, scratch: string): Promise<void> {
  for (const file of moduleFiles) cpSync(file, join(scratch, basename(file)));
  copyModule(scratch, apiserver, join(scratch, "apiserver"));
  go(scratch, ["mod", "edit", `-replace=${apiserver}=./apiserver`]);
  const storage = join(scratch, "apiserver", "pkg", "storage");
  const etcd3 = join(storage, "etcd3");
  rmSync(join(etcd3, "testserver"), { recursive: true });
  cpSync(testServer, join(etcd3, "testserver", basename(testServer)));
  for (const file of globSync(packages.map((path) => join(storage, path, "*_test.go"))))
    writeFileSync(file, readFileSync(file, "utf8").replace(embedImport.from, embedImport.to));
  const paths = packages.map((path) => `${apiserver}/pkg/storage/${path}`);
  go(scratch, ["test", "-c", "-vet=off", "-trimpath", "-ldflags=-s -w", "-o", `${output}/`, ...paths]);
}
