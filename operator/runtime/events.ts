// Writes Kubernetes Events. A repeated Event only increments its count. Events are informational, so a failure to write one is
// logged and never stops a reconcile.

import { plainLine } from "../../node/common/lib.ts";
import { isStatus, type KubeClient, patchTypes } from "../kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import type { Clock } from "../lib/clock.ts";
import { describeError, type Logger } from "../lib/log.ts";
import type * as k8s from "../lib/manifests.ts";
import { secondTime } from "../lib/time.ts";

export interface EventRecorderOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly component: string;
  readonly instance: string;
}

export interface EventToRecord {
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly message: string;
}

/** Kubernetes requires Events about cluster-scoped objects to be in this namespace. */
const defaultNamespace = "default";
const seriesMax = 1_000;
/** The minimum interval between updates of a repeated Event. Repeats within it are only counted in memory. */
const writeIntervalMs = 30_000;
const messageLengthMax = 1_024;

interface Series {
  readonly name: string;
  count: number;
  writtenAtMs: number;
}

export class EventRecorder {
  readonly #options: EventRecorderOptions;
  readonly #series = new Map<string, Series>();
  #nameCounter = 0;

  constructor(options: EventRecorderOptions) {
    this.#options = options;
  }

  async recordEvent(resource: Resource, about: KubeObject, event: EventToRecord): Promise<void> {
    const { clock, log } = this.#options;
    const key = JSON.stringify([about.metadata.uid, event.reason, event.message]);
    const known = this.#series.get(key);
    if (known !== undefined) {
      known.count++;
      if (clock.nowMs() - known.writtenAtMs < writeIntervalMs) return;
    }
    try {
      const isCounted = known !== undefined && (await this.#patchCount(about, known));
      if (!isCounted) this.#remember(key, await this.#create(resource, about, event));
    } catch (error) {
      const { namespace, name } = about.metadata;
      log.warn("failed to write an event", {
        kind: resource.kind,
        namespace,
        name,
        reason: event.reason,
        error: describeError(error),
      });
    }
  }

  /**
   * Writes the new count of an event. Returns false when the event is gone, because the API server keeps events for an
   * hour.
   */
  async #patchCount(about: KubeObject, series: Series): Promise<boolean> {
    const { client, clock } = this.#options;
    series.writtenAtMs = clock.nowMs();
    try {
      await client.request({
        method: "PATCH",
        path: resourcePath(kinds.event, {
          namespace: about.metadata.namespace ?? defaultNamespace,
          name: series.name,
        }),
        body: { count: series.count, lastTimestamp: secondTime(clock.wallMs()) },
        contentType: patchTypes.merge,
      });
      return true;
    } catch (error) {
      if (isStatus(error, 404)) return false;
      throw error;
    }
  }

  async #create(resource: Resource, about: KubeObject, event: EventToRecord): Promise<Series> {
    const { client, clock, component, instance } = this.#options;
    const { name, namespace, uid, resourceVersion } = about.metadata;
    const eventName = `${name}.${clock.wallMs().toString(16)}${(this.#nameCounter++ % 4096).toString(16)}`;
    const now = secondTime(clock.wallMs());
    const eventNamespace = namespace ?? defaultNamespace;
    await client.request({
      method: "POST",
      path: resourcePath(kinds.event, { namespace: eventNamespace }),
      body: {
        apiVersion: "v1",
        kind: "Event",
        metadata: { name: eventName, namespace: eventNamespace },
        involvedObject: {
          apiVersion: resource.apiVersion,
          kind: resource.kind,
          name,
          ...(namespace && { namespace }),
          ...(uid && { uid }),
          ...(resourceVersion && { resourceVersion }),
        },
        type: event.type,
        reason: event.reason,
        message: plainLine(event.message).slice(0, messageLengthMax),
        source: { component },
        reportingComponent: component,
        reportingInstance: instance,
        firstTimestamp: now,
        lastTimestamp: now,
        count: 1,
      } satisfies k8s.Event,
    });
    return { name: eventName, count: 1, writtenAtMs: clock.nowMs() };
  }

  #remember(key: string, series: Series): void {
    this.#series.delete(key);
    this.#series.set(key, series);
    for (const oldest of this.#series.keys()) {
      if (this.#series.size <= seriesMax) break;
      this.#series.delete(oldest);
    }
  }
}
