// Builds what a release has for hosts and for unchanged Compose files, and runs it in containers: the single executable,
// the tarball, the deb, the rpm, and the images that replace etcd's and Bitnami's. It needs root.
//
//   node test/packages/main.ts [PART...]
import { isOutside, runInside } from "../tools/network.ts";
import { runSuite } from "../tools/suite.ts";
import { prepareInputs } from "./inputs.ts";

if (isOutside) {
  await prepareInputs();
  await runInside({ namespaces: ["net", "mount"] });
}
await runSuite(import.meta.dirname, process.argv.slice(2));
