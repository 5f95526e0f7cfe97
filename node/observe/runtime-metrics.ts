// The metrics that Go's Prometheus library adds to every process. etcd dashboards plot them, so they carry the
// equivalent values of this process. A value that V8 does not report, or has no counterpart for, is zero.

import { availableParallelism } from "node:os";
import { PerformanceObserver, performance } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { addressSpaceLimitBytes } from "../lib/memory/address-space.ts";
import { readKernelFile } from "../lib/memory/kernel-file.ts";
import { type Family, labelGauge, type NamedSample, type Sample, valueFamily } from "./instruments.ts";

/** As in Go, the quantiles cover this many recent GC pauses. */
const pausesMax = 256;
const quantiles = [0, 0.25, 0.5, 0.75, 1];
/** The value that Go's Prometheus library reports for an unlimited resource. */
const unlimited = 2 ** 64;

/** Measures the garbage collections of the main thread. */
class GcStats {
  readonly #pauseSeconds: number[] = [];
  count = 0;
  sumSeconds = 0;
  /** The Unix time at which the last GC ended, or zero before the first GC. */
  lastEndSeconds = 0;

  constructor() {
    const observer = new PerformanceObserver((list) => {
      for (const { startTime, duration } of list.getEntries()) this.#add(startTime, duration);
    });
    observer.observe({ entryTypes: ["gc"] });
  }

  #add(startMs: number, durationMs: number): void {
    this.#pauseSeconds[this.count % pausesMax] = durationMs / 1000;
    this.count += 1;
    this.sumSeconds += durationMs / 1000;
    this.lastEndSeconds = (performance.timeOrigin + startMs + durationMs) / 1000;
  }

  samples(name: string): readonly (Sample | NamedSample)[] {
    const sorted = this.#pauseSeconds.toSorted((a, b) => a - b);
    return [
      ...quantiles.map((quantile) => ({
        labels: { quantile: String(quantile) },
        value: sorted[Math.round(quantile * (sorted.length - 1))] ?? 0,
      })),
      { metricName: `${name}_sum`, labels: {}, value: this.sumSeconds },
      { metricName: `${name}_count`, labels: {}, value: this.count },
    ];
  }
}

export function runtimeFamilies(): readonly Family[] {
  const gcStats = new GcStats();
  const pauses = "go_gc_duration_seconds";
  return [
    {
      name: pauses,
      help: "Pauses of garbage collection.",
      type: "summary",
      samples: () => gcStats.samples(pauses),
    },
    labelGauge("go_info", "The runtime's version, as a label.", { version: `node${process.version}` }),
    ...gauges(gcStats).map(([name, help, value]) => valueFamily("gauge", name, help, value)),
    ...["go_memstats_alloc_bytes_total", "go_memstats_frees_total", "go_memstats_mallocs_total"].map((name) =>
      valueFamily("counter", name, "Not counted by V8.", () => 0),
    ),
    valueFamily(
      "counter",
      "process_network_receive_bytes_total",
      "Bytes that the network namespace got.",
      () => octets("InOctets"),
    ),
    valueFamily(
      "counter",
      "process_network_transmit_bytes_total",
      "Bytes that the network namespace sent.",
      () => octets("OutOctets"),
    ),
    valueFamily(
      "gauge",
      "process_virtual_memory_max_bytes",
      "Limit of virtual memory.",
      () => addressSpaceLimitBytes() ?? unlimited,
    ),
  ];
}

type Gauge = readonly [name: string, help: string, value: () => number];

/** Returns the go_* gauges. As in Go, the heap sizes include buffers, although V8 keeps those outside of its heap. */
function gauges(gcStats: GcStats): readonly Gauge[] {
  const used = (): number => {
    const { used_heap_size, external_memory } = getHeapStatistics();
    return used_heap_size + external_memory;
  };
  const reserved = (): number => {
    const { total_heap_size, external_memory } = getHeapStatistics();
    return total_heap_size + external_memory;
  };
  const stack = (): number => 1024 * processStatus(/^VmStk:\s+(\d+)/m);
  const native = (): number => getHeapStatistics().malloced_memory;
  return [
    [
      "go_goroutines",
      "Timers, sockets, files and workers in use.",
      () => process.getActiveResourcesInfo().length,
    ],
    ["go_threads", "Threads of the process.", () => processStatus(/^Threads:\s+(\d+)/m)],
    ["go_sched_gomaxprocs_threads", "Processors that the process may use.", availableParallelism],
    ["go_gc_gogc_percent", "V8 has no such setting.", () => 0],
    ["go_gc_gomemlimit_bytes", "Limit of the heap.", () => getHeapStatistics().heap_size_limit],
    ["go_memstats_alloc_bytes", "Heap and buffers in use.", used],
    ["go_memstats_heap_alloc_bytes", "Heap and buffers in use.", used],
    ["go_memstats_heap_inuse_bytes", "Heap and buffers in use.", used],
    ["go_memstats_heap_idle_bytes", "Part of the heap that is free.", () => reserved() - used()],
    ["go_memstats_heap_sys_bytes", "Heap and buffers.", reserved],
    [
      "go_memstats_heap_released_bytes",
      "Part of the heap that has no memory.",
      () => Math.max(0, getHeapStatistics().total_heap_size - getHeapStatistics().total_physical_size),
    ],
    ["go_memstats_last_gc_time_seconds", "End of the last collection.", () => gcStats.lastEndSeconds],
    ["go_memstats_stack_inuse_bytes", "Stack of the main thread.", stack],
    ["go_memstats_stack_sys_bytes", "Stack of the main thread.", stack],
    ["go_memstats_other_sys_bytes", "Memory that V8 uses for itself.", native],
    [
      "go_memstats_sys_bytes",
      "Heap, buffers, stack and V8's own memory.",
      () => reserved() + stack() + native(),
    ],
    ...[
      "buck_hash_sys_bytes",
      "gc_sys_bytes",
      "heap_objects",
      "mcache_inuse_bytes",
      "mcache_sys_bytes",
      "mspan_inuse_bytes",
      "mspan_sys_bytes",
      "next_gc_bytes",
    ].map((name): Gauge => [`go_memstats_${name}`, "V8 does not tell it.", () => 0]),
  ];
}

/** Reads one of the kernel's IP counters. The file has a line of names followed by a line of values. */
function octets(column: string): number {
  const [names = [], values = []] = readKernelFile("/proc/self/net/netstat")
    .split("\n")
    .filter((line) => line.startsWith("IpExt:"))
    .map((line) => line.split(" "));
  return Number(values[names.indexOf(column)] ?? 0);
}

/** Returns the number that `pattern` captures in the kernel's status of this process, or 0 if there is none. */
function processStatus(pattern: RegExp): number {
  return Number(pattern.exec(readKernelFile("/proc/self/status"))?.[1] ?? 0);
}
