// The example of migration.md in a namespace of its own: the release shop of the test chart, the application that writes to it,
// and what a test does to them between the page's steps.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import type { Cluster } from "../../operator/model/objects.ts";
import { admissionPolicy } from "./admission.ts";
import { EtcdChart, etcdChart } from "./etcd-chart.ts";
import { kubectl, make } from "./first-cluster.ts";
import { Guide, type Reader, type Section } from "./guide.ts";
import { Subject } from "./subject.ts";

const name = "shop-etcd";
const holdAnnotation = "example.com/hold-phases";
/** The phases that end by themselves, some of them sooner than a Helm upgrade. */
const transientPhases = ["Snapshotting", "Joining", "Removing", "Securing"];

type Status = NonNullable<Cluster["status"]>;

/** Makes the API server reject the end of a phase that a cluster lists in its annotation, so that no test races the operator. */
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
  return make(...admissionPolicy("hold-phases", rule, expression));
}

export class Takeover {
  readonly subject: Subject;
  readonly chart: EtcdChart;
  readonly guide: Guide;
  /** The token that the members must accept at the old names. */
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
    this.subject = new Subject(namespace, name);
    this.chart = new EtcdChart(this.subject, { version: "3.6", tls: "None", isLogCompacted: false, helm });
    this.#reader = { folder: scratchDir(t), helm, signal: t.signal };
    this.guide = this.guideTo({ page: "migration.md", heading: "Steps" }, etcdChart);
  }

  /** Returns a page's steps with this namespace, and with `chart` for the placeholder CHART. */
  guideTo(section: Section, chart: string): Guide {
    const substitute = (text: string) =>
      text
        .replaceAll(
          /(?<=-n |--namespace )shop\b|(?<=\.)shop(?=\.svc)|shop(?= namespace)/g,
          this.subject.namespace,
        )
        .replaceAll(/\bCHART\b/g, chart)
        .replaceAll(/\bVERSION\b/g, "12.0.0");
    return new Guide(section, { ...this.#reader, substitute });
  }

  /** Creates what the page expects the reader to have. */
  async install(...flags: readonly string[]): Promise<void> {
    const { namespace } = this.subject;
    this.#t.after(() => kubectl("delete", "namespace", namespace, "--wait=false"));
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    await make({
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
    return this.subject.described(`step ${step}`, () => guide.follow(step));
  }

  until(what: string, isSo: (status: Status) => boolean): Promise<void> {
    return this.subject.until(what, async () => isSo((await this.subject.cluster()).status ?? {}));
  }

  /** The member list, and the specs of the objects that `takeOver` names. */
  async sourceState(): Promise<string> {
    const objects = [`statefulset/${name}`, `service/${name}`, `service/${name}-headless`];
    const specs = await this.subject.kubectl("get", ...objects, "-o", "jsonpath={.items[*].spec}");
    return (await this.chart.etcdctl("member", "list")) + specs;
  }

  /** Holds `phase` and the transient phases after it. Without a phase, it holds none. */
  async holdFrom(phase?: string): Promise<void> {
    const held = phase === undefined ? [] : transientPhases.slice(transientPhases.indexOf(phase));
    await this.subject.kubectl("annotate", `elc/${name}`, "--overwrite", `${holdAnnotation}=${held.join()}`);
  }

  /** Upgrades the old release with unchanged values, in a phase that lasts or is held. */
  async upgradeIn(phase: string, isTime: (status: Status) => boolean = () => true): Promise<void> {
    await this.until(`phase ${phase}`, (status) => status.migration?.phase === phase && isTime(status));
    await this.upgrade();
    assert.equal((await this.subject.cluster()).status?.migration?.phase, phase);
    const index = transientPhases.indexOf(phase);
    if (index >= 0) await this.holdFrom(transientPhases[index + 1]);
  }

  /** Helm 4 stops at the fields that the operator has changed, unless it is forced to overwrite them as Helm 3 does. */
  upgrade(...flags: readonly string[]): Promise<string> {
    const force = this.#reader.helm === "helm" ? ["--force-conflicts"] : [];
    return this.chart.helm("upgrade", etcdChart, "--reuse-values", ...force, ...flags);
  }

  #addresses(): Promise<string> {
    const fields = "{.items[*].spec.clusterIP} {.items[0].spec.ports[?(@.name=='client')].nodePort}";
    return this.subject.kubectl("get", "services", name, `${name}-headless`, "-o", `jsonpath=${fields}`);
  }

  #secrets(): Promise<string> {
    return this.subject.kubectl(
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

  /** Waits until the old names lead to the three new members, and checks the addresses and what the application has seen. */
  async expectServing(): Promise<void> {
    await this.subject.ready();
    await this.subject.until("the old names lead to the new members, which accept the token", async () => {
      const ids = (await this.subject.cluster()).status?.members?.map(({ id }) => id).sort() ?? [];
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
    for (const { metadata } of await this.subject.pods()) {
      await this.subject.kubectl("delete", `pod/${metadata.name}`);
      await this.subject.until(`${metadata.name} has a new Pod`, async () =>
        (await this.subject.pods()).some((pod) => pod.metadata.name === metadata.name),
      );
      await this.subject.waitFor(`pod/${metadata.name}`);
      await this.subject.ready();
    }
    await this.expectServing();
    const { acknowledged, longestWaitMs } = await this.chart.report(this.token);
    assert.ok(acknowledged > 100);
    this.#t.diagnostic(
      `${this.subject.namespace}: ${acknowledged} writes, none lost; the longest took ${longestWaitMs} ms`,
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
    await this.subject.apply("EtcdLikeSnapshot", "last", {
      clusterRef,
      destination: { pvc: { claimName: "backups" } },
    });
    await this.subject.waitFor("els/last", "Verified");
    await this.chart.etcdctl("put", "after-the-backup", "x");
    await this.subject.apply("EtcdLikeRestore", "back", {
      clusterRef,
      consent: name,
      snapshotRef: { name: "last" },
    });
    await this.subject.waitFor("elr/back", "Complete");
    await this.subject.ready();
    const after = new Set(await keys());
    assert.deepEqual(
      before.filter((key) => !after.has(key)),
      [],
    );
    assert.ok(!after.has("after-the-backup"));
    assert.equal(await this.#addresses(), this.#installed.addresses);
  }
}
