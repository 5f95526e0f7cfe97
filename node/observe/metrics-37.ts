// The metrics that etcd 3.7 has added. They are exported only while the cluster is at that version.

import type { Etcd37Metrics, Histogram } from "../lib/metrics.ts";
import { expBuckets, type Family, HistogramValue, histogramFamily, type Labels } from "./instruments.ts";

const latencyBuckets = expBuckets(0.001, 14);

/** Creates the metrics that are new in etcd 3.7, and appends their families to `families`. */
export function metricsOf37(families: Family[]): Etcd37Metrics {
  const requests = new Map<string, readonly [Labels, HistogramValue]>();
  families.push(
    histogramFamily("etcd_server_request_duration_seconds", "Time of a request, by its type.", () =>
      requests.values(),
    ),
  );
  const watchSend = (name: string, help: string): Histogram => {
    const value = new HistogramValue(latencyBuckets);
    const family = `etcd_debugging_server_watch_send_loop_${name}_seconds`;
    families.push(histogramFamily(family, help, () => [[{}, value]]));
    return value;
  };
  return {
    observeRequest(type, isSuccess, tookSeconds) {
      const key = isSuccess ? type : `${type} failed`;
      let child = requests.get(key);
      if (child === undefined) {
        child = [{ type, success: String(isSuccess) }, new HistogramValue(latencyBuckets)];
        requests.set(key, child);
      }
      child[1].observe(tookSeconds);
    },
    watchSendSeconds: {
      events: watchSend("watch_stream_duration", "Time to send a watch response with events."),
      perEvent: watchSend("watch_stream_duration_per_event", "That time, divided by the number of events."),
      control: watchSend(
        "control_stream_duration",
        "Time to send the response that creates or cancels a watch.",
      ),
      progress: watchSend("progress_duration", "Time to send a progress notification."),
    },
  };
}
