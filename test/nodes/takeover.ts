// Sets up the example of migration.md in a separate namespace: the Helm release "shop" of the test chart and the
// application that writes to it. It also has the actions and checks that tests run between the page's steps.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import type { Cluster } from "../../operator/model/objects.ts";
import { admissionPolicy } from "./admission.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { EtcdChart, etcdChart } from "./etcd-chart.ts";
import { applyObjects, kubectl } from "./first-cluster.ts";
import { Guide, type Reader, type Section } from "./guide.ts";

const name = "shop-etcd";
const holdAnnotation = "example.com/hold-phases";
/** The phases that end without user action. Some finish faster than a Helm upgrade. */
const transientPhases = ["Snapshotting", "Joining", "Removing", "Securing"];

type Status = NonNullable<Cluster["status"]>;

/**
 * Makes the API server reject a transition out of any phase listed in the cluster's hold annotation, so that no test
 * races the operator.
 */
export function installPhaseHold(): Promise<void> {
  const phaseOf = (object: string) => `${object}.?status.?migration.?phase.orValue('none')`;
  const held = `oldObject.metadata.?annotations[?'${holdAnnotation}'].orValue('').split(',')`;
  const rule = {
    apiGroups: ["etcdlike.io"],
    apiVersions: ["*"],
    operations: ["UPDATE"],
    resources: ["etcdlikeclusters/status"],
  };
  const expression = `${phaseOf("object")} == ${phaseOf("oldObject")} || !(${phaseOf("oldObject")} in ${held})`;
  return applyObjects(...admissionPolicy("hold-phases", rule, expression));
}

export class Takeover {
  readonly target: ClusterUnderTest;
  readonly chart: EtcdChart;
  readonly guide: Guide;
  /** The auth token that the members must accept when they are reached through the old DNS names. */
  token: "first" | "new" = "first";
  readonly #t: TestContext;
  readonly #reader: Omit<Reader, "substitute">;
  /** The Services' addresses and the source's Secrets, as the install left them. */
  #installed = { addresses: "", secrets: "" };

  constructor(
    t: TestContext,
    { namespace, helm }: { readonly namespace: string; readonly helm: Reader["helm"] },
  ) {
    this.#t = t;
    this.target = new ClusterUnderTest(namespace, name);
    this.chart = new EtcdChart(this.target, { version: "3.6", tls: "None", isLogCompacted: false, helm });
    this.#reader = { directory: scratchDir(t), helm, signal: t.signal };
    this.guide = this.guideTo({ page: "migration.md", heading: "Steps" }, etcdChart);
  }

  /** Returns a page's steps with this namespace, and with `chart` for the placeholder CHART. */
  guideTo(section: Section, chart: string): Guide {
    const substitute = (text: string) =>
      text
        .replaceAll(
          /(?<=-n |--namespace )shop\b|(?<=\.)shop(?=\.svc)|shop(?= namespace)/g,
          this.target.namespace,
        )
        .replaceAll(/\bCHART\b/g, chart)
        .replaceAll(/\bVERSION\b/g, "12.0.0");
    return new Guide(section, { ...this.#reader, substitute });
  }

  /** Creates what the page expects the reader to have. */
  async install(...flags: readonly string[]): Promise<void> {
    const { namespace } = this.target;
    this.#t.after(() => kubectl("delete", "namespace", namespace, "--wait=false"));
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    await applyObjects({
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name: "backups", namespace },
      spec,
    });
    await this.chart.install("--set=service.type=NodePort", ...flags);
    this.#installed = { addresses: await this.#addresses(), secrets: await this.#secrets() };
    assert.match(this.#installed.addresses, /^[\d.]+ None \d+$/);
  }

  follow(step: number, guide = this.guide): Promise<void> {
    return this.target.withDiagnostics(`step ${step}`, () => guide.follow(step));
  }

  until(what: string, predicate: (status: Status) => boolean): Promise<void> {
    return this.target.until(what, async () => predicate((await this.target.cluster()).status ?? {}));
  }

  /** The member list, and the specs of the objects that `takeOver` names. */
  async sourceState(): Promise<string> {
    const objects = [`statefulset/${name}`, `service/${name}`, `service/${name}-headless`];
    const specs = await this.target.kubectl("get", ...objects, "-o", "jsonpath={.items[*].spec}");
    return (await this.chart.etcdctl("member", "list")) + specs;
  }

  /** Holds `phase` and the transient phases after it. Without a phase, it holds none. */
  async holdFrom(phase?: string): Promise<void> {
    const held = phase === undefined ? [] : transientPhases.slice(transientPhases.indexOf(phase));
    await this.target.kubectl("annotate", `elc/${name}`, "--overwrite", `${holdAnnotation}=${held.join()}`);
  }

  /** Waits for a phase that is stable or held, and then upgrades the old release with unchanged values. */
  async upgradeIn(phase: string, predicate: (status: Status) => boolean = () => true): Promise<void> {
    await this.until(`phase ${phase}`, (status) => status.migration?.phase === phase && predicate(status));
    await this.upgrade();
    assert.equal((await this.target.cluster()).status?.migration?.phase, phase);
    const index = transientPhases.indexOf(phase);
    if (index >= 0) await this.holdFrom(transientPhases[index + 1]);
  }

  /**
   * Helm 4 reports a conflict on fields that the operator has changed, unless it is forced to overwrite them as Helm 3
   * does.
   */
  upgrade(...flags: readonly string[]): Promise<string> {
    const force = this.#reader.helm === "helm" ? ["--force-conflicts"] : [];
    return this.chart.helm("upgrade", etcdChart, "--reuse-values", ...force, ...flags);
  }

  #addresses(): Promise<string> {
    const fields = "{.items[*].spec.clusterIP} {.items[0].spec.ports[?(@.name=='client')].nodePort}";
    return this.target.kubectl("get", "services", name, `${name}-headless`, "-o", `jsonpath=${fields}`);
  }

  #secrets(): Promise<string> {
    return this.target.kubectl(
      "get",
      "secrets",
      name,
      `${name}-jwt-token`,
      "-o",
      "jsonpath={.items[*].data}",
    );
  }

  async expectSameSecrets(): Promise<void> {
    assert.equal(await this.#secrets(), this.#installed.secrets);
  }

  /**
   * Waits until the old DNS names resolve to the three new members, and checks the Service addresses and the
   * application's report.
   */
  async expectServing(): Promise<void> {
    await this.target.ready();
    await this.target.until("the old names lead to the new members, which accept the token", async () => {
      const ids = (await this.target.cluster()).status?.members?.map(({ id }) => id).sort() ?? [];
      const [service, ...hosts] = (await this.chart.report(this.token)).memberIds;
      return ids.includes(service) && hosts.sort().join() === ids.join();
    });
    assert.equal(await this.#addresses(), this.#installed.addresses);
    assert.equal((await this.chart.etcdctl("member", "list")).trim().split("\n").length, 3);
    await this.expectNoLoss();
  }

  async expectNoLoss(): Promise<void> {
    const { problems, fewestVoters } = await this.chart.report(this.token);
    assert.deepEqual({ problems, fewestVoters }, { problems: [], fewestVoters: 3 });
  }

  /** Deletes one Pod at a time, and waits until its member is back. */
  async deleteEachPod(): Promise<void> {
    for (const { metadata } of await this.target.pods()) {
      await this.target.kubectl("delete", `pod/${metadata.name}`);
      await this.target.until(`${metadata.name} has a new Pod`, async () =>
        (await this.target.pods()).some((pod) => pod.metadata.name === metadata.name),
      );
      await this.target.waitFor(`pod/${metadata.name}`);
      await this.target.ready();
    }
    await this.expectServing();
    const { acknowledged, longestWaitMs } = await this.chart.report(this.token);
    assert.ok(acknowledged > 100);
    this.#t.diagnostic(
      `${this.target.namespace}: ${acknowledged} writes, none lost; the longest took ${longestWaitMs} ms`,
    );
  }

  /** A restore in place stops all members, so this comes last. */
  async backUpAndRestore(): Promise<void> {
    // The application's leases may expire while the members are stopped.
    const keys = async () =>
      (await this.chart.etcdctl("get", "--prefix", "", "--keys-only"))
        .split("\n")
        .filter((key) => !key.startsWith("lease/"));
    const before = await keys();
    const clusterRef = { name };
    await this.target.apply("EtcdLikeSnapshot", "last", {
      clusterRef,
      destination: { pvc: { claimName: "backups" } },
    });
    await this.target.waitFor("els/last", "Verified");
    await this.chart.etcdctl("put", "after-the-backup", "x");
    await this.target.apply("EtcdLikeRestore", "back", {
      clusterRef,
      consent: name,
      snapshotRef: { name: "last" },
    });
    await this.target.waitFor("elr/back", "Complete");
    await this.target.ready();
    const after = new Set(await keys());
    assert.deepEqual(
      before.filter((key) => !after.has(key)),
      [],
    );
    assert.ok(!after.has("after-the-backup"));
    assert.equal(await this.#addresses(), this.#installed.addresses);
  }
}
