// Evaluates the archive chart's alerts, as Helm renders them, on synthetic series with Prometheus' own rule engine.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse, parseAllDocuments, stringify } from "yaml";
import { run } from "../nodes/shell.ts";
import { checkout } from "../release/version.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { always, becomes, ends, evaluate, onsetSeconds, type Series } from "./support/alerts.ts";
import { scraped } from "./support/pod-monitor.ts";

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly for: string;
  readonly labels: { readonly severity: string };
}

const chart = join(checkout, "charts", "etcdlike-archive");
const read = (...path: readonly string[]) => readFileSync(join(...path), "utf8");
const rules: readonly Rule[] = parse(read(chart, "files", "rules.yaml")).groups[0].rules;

async function release(name: string) {
  const values =
    "location=s3://backups,encryption.recipients={age1one},monitoring.podMonitor.enabled=true,monitoring.prometheusRule.enabled=true";
  const text = await run(
    await kubernetesTool("helm"),
    "template",
    name,
    chart,
    "--namespace=kube-system",
    `--set=${values}`,
  );
  const objects = parseAllDocuments(text).map((document) => document.toJS());
  const [monitor, rule] = ["PodMonitor", "PrometheusRule"].map((wanted) =>
    objects.find(({ kind }) => kind === wanted),
  );
  return { monitor, rule };
}

const [own, other] = [await release("etcdlike-archive"), await release("other")];
/** The series begin at time 0, so "never" must be more than six hours before that. */
const never = -86_400;
const healthy: Series = {
  up: always(1),
  etcdlike_archive_lag_seconds: always(3),
  etcdlike_archive_restorable: always(1),
  etcdlike_archive_unknown_entry: always(0),
  etcdlike_archive_foreign_cluster: always(0),
  etcdlike_archive_failures: always(0),
  etcdlike_archive_last_gap_timestamp_seconds: always(never),
  etcdlike_archive_last_damage_timestamp_seconds: always(never),
};

/** Three archivers, of which the first `count` have the fault, beside a healthy one of another release. */
function archivers(count: number, fault: Series = {}): Series {
  const targetOf = (index: number) => ({ namespace: "kube-system", pod: `pod-${index}`, node: `cp${index}` });
  return Object.assign(
    scraped(other.monitor, targetOf(9), healthy),
    ...[1, 2, 3].map((index) =>
      scraped(own.monitor, targetOf(index), index <= count ? { ...healthy, ...fault } : healthy),
    ),
  );
}

function rehearsal(status: Series): Series {
  const labels = '{namespace="kube-system",cronjob="etcdlike-archive-rehearsal"}';
  const series = Object.entries(status).map(([name, values]) => [
    `kube_cronjob_status_${name}${labels}`,
    values,
  ]);
  return { ...archivers(0), ...Object.fromEntries(series) };
}

const lagging = { etcdlike_archive_lag_seconds: becomes(3, 500) };
const unrestorable = { etcdlike_archive_restorable: becomes(1, 0) };
const scheduled = { last_schedule_time: becomes(10, onsetSeconds), active: always(0) };
const cases: readonly (readonly [string, Series, readonly string[]])[] = [
  ["all archivers are healthy", archivers(0), []],
  ["two archivers lag", archivers(2, lagging), []],
  ["all archivers lag", archivers(3, lagging), ["EtcdArchiveLagging"]],
  ["two archivers see nothing to restore", archivers(2, unrestorable), []],
  ["no archiver sees anything to restore", archivers(3, unrestorable), ["EtcdArchiveNotRestorable"]],
  [
    "an archiver finds a gap",
    archivers(1, { etcdlike_archive_last_gap_timestamp_seconds: becomes(never, onsetSeconds) }),
    ["EtcdArchiveGap"],
  ],
  [
    "an archiver finds damage",
    archivers(1, { etcdlike_archive_last_damage_timestamp_seconds: becomes(never, onsetSeconds) }),
    ["EtcdArchiveDamaged"],
  ],
  [
    "an archiver stops at an entry",
    archivers(1, { etcdlike_archive_unknown_entry: becomes(0, 1) }),
    ["EtcdArchiveUnknownEntry"],
  ],
  [
    "one archiver rejects its member",
    archivers(1, { etcdlike_archive_foreign_cluster: becomes(0, 1) }),
    ["EtcdArchiveOtherHistory"],
  ],
  [
    "one archiver keeps failing",
    archivers(1, { etcdlike_archive_failures: becomes(0, 1) }),
    ["EtcdArchiverFailing"],
  ],
  ["one archiver is down", archivers(1, { up: becomes(1, 0) }), ["EtcdArchiverDown"]],
  ["all Pods are gone", archivers(3, { up: ends(1) }), ["EtcdArchiversDown"]],
  [
    "all archivers are down",
    archivers(3, { up: becomes(1, 0) }),
    ["EtcdArchiverDown", "EtcdArchiverDown", "EtcdArchiverDown", "EtcdArchiversDown"],
  ],
  [
    "a rehearsal succeeds",
    rehearsal({ ...scheduled, last_successful_time: becomes(20, onsetSeconds + 10) }),
    [],
  ],
  [
    "a rehearsal still runs",
    rehearsal({ ...scheduled, last_successful_time: always(20), active: becomes(0, 1) }),
    [],
  ],
  [
    "a rehearsal fails",
    rehearsal({ ...scheduled, last_successful_time: always(20) }),
    ["EtcdArchiveRehearsalFailed"],
  ],
  ["no rehearsal has ever succeeded", rehearsal(scheduled), ["EtcdArchiveRehearsalFailed"]],
];

for (const [situation, series, expected] of cases) {
  test(`when ${situation}, the alerts are: ${[...new Set(expected)].join(", ") || "none"}`, async () => {
    const firing = await evaluate(stringify(own.rule.spec), series, onsetSeconds + 1_200);
    assert.deepEqual(firing.map(({ alert }) => alert).sort(), expected);
    for (const { alert, labels, annotations } of firing) {
      assert.deepEqual([labels["namespace"], labels["archive"]], ["kube-system", "etcdlike-archive"]);
      assert.doesNotMatch(annotations["summary"] ?? "", /<no value>| \/|\/( |$)| {2}/);
      assert.equal(annotations["runbook_url"], `charts/etcdlike-archive/runbooks/${alert}.md`);
    }
  });
}

test("every alert has a case above, a runbook with its rule, and an entry in the guide", () => {
  const names = rules.map(({ alert }) => alert).sort();
  assert.deepEqual([...new Set(cases.flatMap(([, , alerts]) => alerts))].sort(), names);
  assert.deepEqual(readdirSync(join(chart, "runbooks")).sort(), names.map((name) => `${name}.md`).sort());
  const guide = read(checkout, "docs", "guides", "kubeadm-recovery.md");
  assert.deepEqual(guide.match(/(?<=`)EtcdArchive\w+/g)?.sort(), names);
  for (const rule of rules) {
    const text = read(chart, "runbooks", `${rule.alert}.md`);
    const parts = [
      `This ${rule.labels.severity} alert`,
      `matched for ${rule.for}:`,
      `\`\`\`promql\n${rule.expr}\n`,
    ];
    for (const part of [...parts, "## What it means", "## Where to look", "## What to do"])
      assert.ok(text.includes(part), `${rule.alert}: ${part}`);
  }
});
