// Packages and pushes the charts, and renders the install manifest from the operator's.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments, parseDocument, stringify } from "yaml";
import { imageNames } from "./images.ts";
import type { Release } from "./release.ts";
import { attempt, capture, checkout, ReleaseError } from "./run.ts";

const name = "etcdlike";
export const clusterChartName = "etcdlike-cluster";
export const archiveChartName = "etcdlike-archive";
/** Labels that say that Helm manages an object, which is not true of an applied manifest. */
const helmLabels = ["app.kubernetes.io/managed-by", "helm.sh/chart"];

const transportOf = ({ isPlainHttp }: Release) => (isPlainHttp ? ["--plain-http"] : []);

export function chartUrlOf({ registry }: Release): string {
  return `oci://${registry}/charts/${name}`;
}

/** Throws a ReleaseError when the registry has this version. The operator's chart is pushed last, so it marks a complete release. */
export function checkUnpublished(release: Release): void {
  const url = chartUrlOf(release);
  const shown = attempt([
    "helm",
    "show",
    "chart",
    url,
    `--version=${release.version}`,
    ...transportOf(release),
  ]);
  // Some registries deny access to a repository that does not exist yet.
  if (!shown.isOk && /not found|unknown|denied|40[134]/i.test(shown.stderr)) return;
  if (!shown.isOk)
    throw new ReleaseError(`cannot tell whether ${url} has version ${release.version}:\n${shown.stderr}`);
  throw new ReleaseError(`${url} already has version ${release.version}: raise the version with npm version`);
}

/** Packages the operator's chart. Returns the file's path. */
export function packageChart(release: Release): string {
  const images = { image: imageNames.operator, memberImage: imageNames.node };
  // Helm's name for the file is that of the npm package.
  const file = join(release.out, `${name}-chart-${release.version}.tgz`);
  cpSync(packageWithImages(release, name, images), file);
  return file;
}

/** Returns the file's path. */
export function packageArchiveChart(release: Release): string {
  const file = join(release.out, `${archiveChartName}-${release.version}.tgz`);
  cpSync(packageWithImages(release, archiveChartName, { image: imageNames.node }), file);
  return file;
}

/**
 * Packages a chart with the release's images as its defaults. `images` has their names by the key of their values.
 * Returns the path of a file in the scratch directory.
 */
function packageWithImages(
  { registry, version, scratch }: Release,
  chartName: string,
  images: Readonly<Record<string, string>>,
): string {
  const directory = join(scratch, chartName);
  cpSync(join(checkout, "charts", chartName), directory, { recursive: true });
  const valuesFile = join(directory, "values.yaml");
  const values = parseDocument(readFileSync(valuesFile, "utf8"));
  for (const [key, image] of Object.entries(images))
    values.setIn([key, "repository"], `${registry}/${image}`);
  writeFileSync(valuesFile, values.toString({ lineWidth: 0 }));
  capture(["helm", "package", directory, `--destination=${scratch}`]);
  return join(scratch, `${chartName}-${version}.tgz`);
}

/** Returns the file's path. */
export function packageClusterChart({ version, out }: Release): string {
  capture(["helm", "package", join(checkout, "charts", clusterChartName), `--destination=${out}`]);
  return join(out, `${clusterChartName}-${version}.tgz`);
}

/** Writes install.yaml: a namespace, and what the chart installs into it with its default values. */
export function writeManifest({ out }: Release, chartFile: string): void {
  const { stdout } = capture(["helm", "template", name, chartFile, `--namespace=${name}`, "--no-hooks"]);
  const objects = parseAllDocuments(stdout, { version: "1.1" }).flatMap(
    (document) =>
      document.toJS({ reviver: (key, value) => (helmLabels.includes(String(key)) ? undefined : value) }) ??
      [],
  );
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name } };
  const texts = [namespace, ...objects].map((object) => stringify(object, { version: "1.1", lineWidth: 0 }));
  writeFileSync(join(out, "install.yaml"), texts.join("---\n"));
}

/** Returns the pushed chart as REPOSITORY@DIGEST. */
export function pushChart(release: Release, chartFile: string, chartName = name): string {
  const { registry } = release;
  const { stdout, stderr } = capture([
    "helm",
    "push",
    chartFile,
    `oci://${registry}/charts`,
    ...transportOf(release),
  ]);
  const digest = /^Digest: (sha256:[0-9a-f]{64})$/m.exec(`${stdout}${stderr}`)?.[1];
  if (digest === undefined) throw new ReleaseError(`helm push printed no digest:\n${stdout}${stderr}`);
  return `${registry}/charts/${chartName}@${digest}`;
}
