// The chart under kube-prometheus-stack, which applies the alerts of etcd's mixin to every job with "etcd" in its name. The
// mixin comes from etcd's Go module, and the members' series come from real members.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";
import { GrpcMembers } from "../../operator/member/grpc-members.ts";
import { TestCluster, type TestMember } from "../e2e/support/clusters.ts";
import { downloadModule } from "../tools/go-modules.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { toolPath } from "../tools/toolchain.ts";
import { always, becomes, before, ends, evaluate, onsetSeconds, type Series } from "./support/alerts.ts";
import { type PodMonitor, scraped } from "./support/pod-monitor.ts";

const root = join(import.meta.dirname, "..", "..");
const output = (program: string, ...args: readonly string[]) =>
  execFileSync(program, args, { encoding: "utf8" });

interface RuleFile {
  readonly groups: readonly { readonly rules: readonly { readonly alert: string }[] }[];
}

const etcd = downloadModule(join(root, "test", "tools", "go", "etcd-tools"), "go.etcd.io/etcd/v3");
// kube-prometheus-stack changes this one setting, so that the Pods of a cluster are counted together.
const program = `((import "config.libsonnet") + (import "alerts/alerts.libsonnet") +
  { _config+:: { etcd_instance_labels: "instance, pod" } }).prometheusAlerts`;
const mixin: RuleFile = JSON.parse(
  output(await toolPath("jsonnet"), "--jpath", join(etcd, "contrib", "mixin"), "--exec", program),
);

const helm = await kubernetesTool("helm");

function install(release: string, namespace: string) {
  const values = "monitoring.podMonitor.enabled=true,monitoring.prometheusRule.enabled=true";
  const chart = join(root, "charts", "etcdlike");
  const text = output(helm, "template", release, chart, "--namespace", namespace, "--set", values);
  const objects = parseAllDocuments(text).map((document) => document.toJS());
  const ofKind = (kind: string) => objects.filter((object) => object?.kind === kind);
  const [ofOperator, ofMembers] = ofKind("PodMonitor") as [PodMonitor, PodMonitor];
  // The API server shortens the prefix of a generated name to 58 characters.
  const pod = `${`${ofKind("Deployment")[0].metadata.name}-5d8f7c9b6d-`.slice(0, 58)}x2k4p`;
  return {
    rules: ofKind("PrometheusRule")[0].spec as RuleFile,
    member: (name: string, series: Series, phase = "Running", cluster = "c") =>
      scraped(ofMembers, { namespace: "db", pod: name, cluster, phase }, series),
    operator: (values: (value: number) => string, up = values(1)) =>
      scraped(
        ofOperator,
        { namespace, pod },
        {
          up,
          leader_election_master_status: values(1),
          'etcdlike_operator_watch_silence_seconds{kind="Pod"}': values(20),
        },
      ),
  };
}

const { rules, member, operator } = install("etcdlike", "etcdlike");
const endSeconds = onsetSeconds + 1_800;

/** Returns the names of the mixin's and the chart's alerts that have fired at any time. */
async function raised(...series: readonly Series[]): Promise<readonly string[]> {
  const groups = [...mixin.groups, ...rules.groups].map((group) => ({
    ...group,
    rules: group.rules.map((rule) => ({ ...rule, keep_firing_for: "1d" })),
  }));
  const all = Object.assign({}, operator(always), ...series);
  const fired = await evaluate(JSON.stringify({ groups }), all, endSeconds);
  return [...new Set(fired.map(({ alert }) => alert))].toSorted();
}

const serving = { up: always(1), etcd_server_has_leader: always(1) };
const names = ["c-0", "c-1", "c-2"];

/** Returns the member's samples of the metrics that the alerts use. */
async function samplesOf({ endpoint }: TestMember): Promise<ReadonlyMap<string, number>> {
  const used = new Set(JSON.stringify([mixin, rules]).match(/\w+/g));
  const page = await (await fetch(`http://${endpoint}/metrics`)).text();
  const lines = [...page.matchAll(/^((\w+)(?:\{.*\})?) (\S+)$/gm)].filter(([, , name]) =>
    used.has(name ?? ""),
  );
  return new Map(lines.map(([, series = "", , value]) => [series, Number(value)]));
}

test("real members raise no alert while the operator probes them and waits for learners", async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike"], flags: ["--max-learners=2"] });
  const voter = cluster.member(0);
  await cluster.join("etcdlike", voter, { isLearner: true });
  const members = new GrpcMembers();
  t.after(() => members.close());
  // The operator has root's login before authentication is enabled.
  const at = ({ endpoint }: TestMember) => ({ address: endpoint, logins: [{ name: "root", password: "a" }] });
  await members.addLearner({ address: voter.endpoint }, "http://127.0.0.1:1");
  const { memberList } = await members.probeMember({ address: voter.endpoint });
  const unstarted = memberList?.members.find(({ name }) => name === "")?.id ?? "";

  const earlier = await Promise.all(cluster.members.map(samplesOf));
  for (const one of cluster.members) await members.probeMember(at(one));
  await assert.rejects(members.promote(at(voter), unstarted), { isNotInSync: true });
  const later = await Promise.all(cluster.members.map(samplesOf));

  // These requests are repeated in every step. All other series keep their values, so that no duration is judged.
  const series = later.map((samples, i) => {
    const repeated = [...samples].map(([name, value]) => {
      const growth = name.startsWith("grpc_server_handled_total") ? value - (earlier[i]?.get(name) ?? 0) : 0;
      return [name, `${value}+${growth}x2000`] as const;
    });
    const counted = repeated.filter(([name, values]) => !name.startsWith("grpc") || values !== "0+0x2000");
    return member(`c-${i}`, { ...Object.fromEntries(counted), up: always(1) });
  });
  assert.match(
    Object.keys(series[0] ?? {}).join(),
    /etcd_server_has_leader.*grpc_server_handled|grpc_server_handled.*etcd_server_has_leader/,
  );
  assert.deepEqual(await raised(...series), []);
});

test("an operator that is down raises only its own alert", async () => {
  const members = names.map((name) => member(name, serving));
  assert.deepEqual(await raised(...members, operator(ends, becomes(1, 0))), ["EtcdlikeOperatorDown"]);
});

test("a rolling update raises no alert", async () => {
  // Each member is down for a minute, and then counts leader changes from the start. The leader moves once.
  const members = names.map((name, i) => {
    const restarted = (old: number, down: string, value: number) =>
      `${old}x${before + 8 * i} ${down} ${value}x2000`;
    return member(name, {
      up: restarted(1, "0x3", 1),
      etcd_server_has_leader: restarted(1, "stale _x2 0", 1),
      etcd_server_leader_changes_seen_total: restarted(1, "stale _x3", i < 2 ? 2 : 1),
    });
  });
  assert.deepEqual(await raised(...members), []);
});

test("the replacement of a failed member raises no alert, even if the new Pod starts slowly", async () => {
  const series = [
    ...["c-0", "c-1"].map((name) => member(name, serving)),
    member("c-2", { up: `1x${before} 0x50 stale` }),
    // The Pod has its address while it pulls the image for ten minutes.
    member("c-3", { up: `_x${before} 0x40 1x2000` }, "Pending"),
  ];
  assert.deepEqual(await raised(...series), []);
});

test("hibernation raises no alert", async () => {
  const stopping = { up: `1x${before} 0x2 stale`, etcd_server_has_leader: `1x${before - 1} 0 stale` };
  assert.deepEqual(await raised(...names.map((name) => member(name, stopping))), []);
});

test("the mixin still reports a cluster that has lost quorum, beside a healthy one", async () => {
  const series = [
    ...names.map((name) => member(`other-${name}`, serving, "Running", "other")),
    member("c-0", { up: always(1), etcd_server_has_leader: becomes(1, 0) }),
    ...["c-1", "c-2"].map((name) => member(name, { up: becomes(1, 0) })),
  ];
  assert.deepEqual(await raised(...series), ["etcdInsufficientMembers", "etcdMembersDown", "etcdNoLeader"]);
});

test("the mixin still reports failing requests", async () => {
  for (const [service, method, code] of [
    ["KV", "Put", "Unavailable"],
    ["KV", "Range", "FailedPrecondition"],
    ["Cluster", "MemberList", "Unavailable"],
  ]) {
    const labels = `grpc_service="etcdserverpb.${service}",grpc_method="${method}",grpc_code="${code}"`;
    const failing = member("c-0", { [`grpc_server_handled_total{${labels}}`]: "0+1x2000" });
    assert.deepEqual(await raised(failing), ["etcdHighNumberOfFailedGRPCRequests"]);
  }
});

test("the mixin raises the false alerts that the monitoring page lists", async () => {
  const nearQuota = member("c-0", {
    etcd_mvcc_db_total_size_in_bytes: always(97),
    etcd_server_quota_backend_bytes: always(100),
  });
  assert.deepEqual(await raised(nearQuota), ["etcdDatabaseQuotaLowSpace"]);
  const oldestLeaves = [
    member("c-0", { etcd_server_leader_changes_seen_total: ends(7) }),
    member("c-1", { etcd_server_leader_changes_seen_total: always(5) }),
  ];
  assert.deepEqual(await raised(...oldestLeaves), ["etcdHighNumberOfLeaderChanges"]);
});

test("each installation reports only its own operator, for as long as that is missing", async () => {
  const others = [
    install("second", "etcdlike"),
    install("etcdlike", "team"),
    install("x".repeat(53), "etcdlike"),
  ];
  const installations = [{ rules, operator }, ...others];
  for (const down of installations) {
    const series = Object.assign(
      {},
      ...installations.map((one) => one.operator(one === down ? ends : always)),
    );
    for (const one of installations) {
      const own = one.rules.groups[0]?.rules.filter(({ alert }) => alert.startsWith("EtcdlikeOperator"));
      const file = JSON.stringify({ groups: [{ name: "operator", rules: own }] });
      const fired = await evaluate(file, series, 2 * 3_600);
      assert.deepEqual(
        fired.map(({ alert }) => alert),
        one === down ? ["EtcdlikeOperatorDown"] : [],
      );
    }
  }
});
