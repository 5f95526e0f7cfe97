// `npm run release`: builds everything that a release consists of, and pushes the images and the charts. It signs
// nothing; .github/workflows/release.yml does that. Tested against a real registry by test/nodes/published.test.ts.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  archiveChartName,
  chartUrlOf,
  checkUnpublished,
  clusterChartName,
  packageArchiveChart,
  packageChart,
  packageClusterChart,
  pushChart,
  writeManifest,
} from "./chart.ts";
import { buildHostFiles } from "./host-files.ts";
import { imageTargets, publishImage } from "./images.ts";
import { optionsOf, usage } from "./options.ts";
import { checkedRelease, type Release, runProgram, writeChecksums } from "./release.ts";
import { capture } from "./run.ts";
import { writePackageSbom } from "./sbom.ts";

runProgram("release", (scratch) => {
  const options = optionsOf(process.argv.slice(2));
  if (options === undefined) console.log(usage);
  else publish(checkedRelease(options, scratch));
});

function publish(release: Release): void {
  const { version, out } = release;
  checkUnpublished(release);
  mkdirSync(out, { recursive: true });

  console.log("[1/5] npm package");
  capture(["npm", "pack", `--pack-destination=${out}`]);
  writePackageSbom(release, join(out, `etcdlike-${version}.tgz`));
  console.log("[2/5] executables, tarballs and packages");
  buildHostFiles(release);
  console.log("[3/5] charts and install manifest");
  const chartFile = packageChart(release);
  const clusterChartFile = packageClusterChart(release);
  const archiveChartFile = packageArchiveChart(release);
  writeManifest(release, chartFile);
  console.log("[4/5] images");
  const images = imageTargets.flatMap((target) => publishImage(release, target));
  console.log("[5/5] pushing the charts");
  const clusterChart = pushChart(release, clusterChartFile, clusterChartName);
  const archiveChart = pushChart(release, archiveChartFile, archiveChartName);
  const chart = pushChart(release, chartFile);

  writeFileSync(join(out, "digests.txt"), `${[...images, chart, clusterChart, archiveChart].join("\n")}\n`);
  writeChecksums(out);
  console.log(`Released ${version}. The files are in ${out}. Install it with:`);
  console.log(
    `  helm install etcdlike ${chartUrlOf(release)} --version ${version} --namespace etcdlike --create-namespace`,
  );
}
