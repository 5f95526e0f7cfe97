// `npm run release`: builds everything that a release consists of, and pushes the images and the charts. It signs
// nothing; .github/workflows/release.yml does that. Tested against a real registry by test/nodes/published.test.ts.
import { hash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  chartUrlOf,
  checkUnpublished,
  clusterChartName,
  packageChart,
  packageClusterChart,
  pushChart,
  writeManifest,
} from "./chart.ts";
import { publishImage } from "./images.ts";
import { packNpmPackages } from "./npm-package.ts";
import { optionsOf, usage } from "./options.ts";
import { checkedRelease, type Release } from "./release.ts";
import { ReleaseError } from "./run.ts";
import { writePackageSbom } from "./sbom.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcdlike-release-"));
try {
  const options = optionsOf(process.argv.slice(2));
  if (options === undefined) console.log(usage);
  else publish(checkedRelease(options, scratch));
} catch (error) {
  if (!(error instanceof ReleaseError)) throw error;
  console.error(`release: ${error.message}`);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}

function publish(release: Release): void {
  const { version, out } = release;
  checkUnpublished(release);
  mkdirSync(out, { recursive: true });

  console.log("[1/5] npm package");
  writePackageSbom(release, packNpmPackages(release));
  console.log("[2/5] charts and install manifest");
  const chartFile = packageChart(release);
  const clusterChartFile = packageClusterChart(release);
  writeManifest(release, chartFile);
  console.log("[3/5] member image");
  const member = publishImage(release, "node");
  console.log("[4/5] operator image");
  const operator = publishImage(release, "operator");
  console.log("[5/5] pushing the charts");
  const clusterChart = pushChart(release, clusterChartFile, clusterChartName);
  const chart = pushChart(release, chartFile);

  writeFileSync(join(out, "digests.txt"), `${[member, operator, chart, clusterChart].join("\n")}\n`);
  const sums = readdirSync(out)
    .sort()
    .map((file) => `${hash("sha256", readFileSync(join(out, file)))}  ${file}\n`);
  writeFileSync(join(out, "SHA256SUMS"), sums.join(""));
  console.log(`Released ${version}. The files are in ${out}. Install it with:`);
  console.log(
    `  helm install etcdlike ${chartUrlOf(release)} --version ${version} --namespace etcdlike --create-namespace`,
  );
}
