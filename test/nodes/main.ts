// The entry point of the three-node test harness. It needs root, and Debian for apt-get.
//
//   node test/nodes/main.ts test [PART...]        runs the tests
//   node test/nodes/main.ts up [ipv4|ipv6|dual]   starts the nodes for manual use, until `down`
//   node test/nodes/main.ts up kubeadm            the same, with kubeadm's control plane on the nodes
//   node test/nodes/main.ts prepare               builds the tools and images in advance
//
// The runner starts each test file with `main.ts file NAME`.
import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { runSuite } from "../tools/suite.ts";
import { addressingOf } from "./addresses.ts";
import { adminKubeconfig, nodes, prepareHarness, startHarness, stopHarness } from "./harness.ts";
import { images } from "./images.ts";
import { startKubeadmCluster } from "./kubeadm-cluster.ts";
import { runStages } from "./runner.ts";

if (process.argv[2] === "up" && process.argv[3] === "kubeadm") {
  await startKubeadmCluster();
  console.log(`export KUBECONFIG=${adminKubeconfig}`);
} else if (process.argv[2] === "up") {
  const started = performance.now();
  await startHarness(addressingOf(process.argv[3] ?? "ipv4"));
  console.log(`${nodes.length} nodes after ${((performance.now() - started) / 1000).toFixed(1)} s
export KUBECONFIG=${adminKubeconfig}
export PATH=$PATH:${dirname(await kubernetesTool("kubectl"))}:${dirname(await kubernetesTool("helm"))}
helm install etcdlike charts/etcdlike --namespace etcdlike --create-namespace \\
  --set image.repository=${images.operator.split(":")[0]},memberImage.repository=${images.member.split(":")[0]}`);
} else if (process.argv[2] === "down") {
  await stopHarness();
} else if (process.argv[2] === "prepare") {
  await prepareHarness();
} else if (process.argv[2] === "test") {
  await prepareHarness();
  exitProcess(await runStages(process.argv.slice(3)));
} else if (process.argv[2] === "file") {
  const file = `${process.argv[3]}.test.ts`;
  const others = readdirSync(import.meta.dirname).filter((name) => !file.includes(name));
  await runSuite(import.meta.dirname, [file], others);
} else {
  console.error("usage: main.ts up [ipv4|ipv6|dual|kubeadm] | down | prepare | test [PART...]");
  exitProcess(2);
}
exitProcess(0);
