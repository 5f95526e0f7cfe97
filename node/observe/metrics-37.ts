// The metrics that etcd 3.7 has added. They are exported only while the cluster is at that version.

import type { Etcd37Metrics, Histogram } from "../lib/metrics.ts";
import type { MetricFactory } from "./families.ts";
import { expBuckets } from "./instruments.ts";

const latencyBuckets = expBuckets(0.001, 14);

export function metricsOf37({ histogram, outcomes }: MetricFactory): Etcd37Metrics {
  const watchSend = (name: string, help: string): Histogram =>
    histogram(`etcd_debugging_server_watch_send_loop_${name}_seconds`, help, latencyBuckets);
  return {
    observeRequest: outcomes(
      "etcd_server_request_duration_seconds",
      "Time of a request, by its type.",
      latencyBuckets,
      (type) => ({ type }),
    ),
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
