// Checks the settings with which the benchmarks start members, and the pages that they write.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { test } from "node:test";
import { defaultVersion } from "../operator/api/cluster-spec.ts";
import { observationOf } from "../operator/clusters/decide/testing/situation.ts";
import { podOf } from "../operator/render/pod.ts";
import { contendersOf } from "./bench/contenders.ts";
import { readBlocks, updatedBlocks } from "./bench/page.ts";
import { sections } from "./bench/page-rows.ts";
import { Table } from "./bench/table.ts";

const newCluster = observationOf({
  spec: { version: defaultVersion },
  status: { createdByRelease: defaultVersion, membershipProtection: true },
});
const { args = [], env = [] } = podOf(newCluster, "c-0", "new").spec.containers[0] ?? {};

test("benchmarks start etcdlike with the variables of a new cluster's Pod", () => {
  // The benchmarks form their clusters and add members themselves.
  const ofMembership = /^ETCD_(INITIAL_CLUSTER|MEMBERSHIP_MANAGER)/;
  const comparable = (variables: readonly (readonly [string, string | undefined])[]) =>
    Object.fromEntries(
      variables
        .filter(([name]) => !ofMembership.test(name))
        .map(([name, value = ""]) => [name, name.endsWith("_FILE") ? basename(value) : value]),
    );
  const [ours, etcd] = contendersOf("etcdlike,etcd");
  assert.deepEqual(
    comparable(Object.entries(ours?.env ?? {})),
    comparable(env.map(({ name, value }) => [name, value])),
  );
  assert.deepEqual(etcd?.env, {});
});

test("the flags of a new cluster's Pod set only its name, directory and addresses", () => {
  assert.deepEqual(
    args.filter((flag) => !/^--(name|data-dir|[a-z-]+-urls)=/.test(flag)),
    [],
  );
});

/** Returns results for every row of these sections. */
function resultsFor(measured: typeof sections): Table {
  const table = new Table(["etcd", "built"]);
  for (const { workload, measures } of measured.flatMap(({ rows }) => rows))
    for (const measure of measures)
      for (const name of ["etcd", "built"]) table.add(workload, measure, name, 7);
  return table;
}

test("the published results stay as they are if nothing is measured", () => {
  assert.deepEqual(updatedBlocks(readBlocks(), resultsFor([]), "Measured with nothing.\n"), readBlocks());
});

test("the most common origin stands once, and another one ends its section", () => {
  const outline = ({ page }: { readonly page: string }) => page.match(/^(Measured with|##) .*/gm);
  const [first, ...others] = sections.map(({ title }) => `## ${title}`);
  const all = updatedBlocks(readBlocks(), resultsFor(sections), "Measured with A.\n");
  assert.deepEqual(outline(all), ["Measured with A.", first, ...others]);

  const one = updatedBlocks(all, resultsFor(sections.slice(0, 1)), "Measured with B.\n");
  assert.deepEqual(outline(one), ["Measured with A.", first, "Measured with B.", ...others]);

  const rest = updatedBlocks(one, resultsFor(sections.slice(1)), "Measured with C.\n");
  assert.deepEqual(outline(rest), ["Measured with C.", first, "Measured with B.", ...others]);
});
