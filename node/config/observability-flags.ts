// The flags for logs, metrics, profiles, traces and the audit log.

import { choice, type FlagSpec, flag } from "./flag-spec.ts";

export const observabilityFlags: readonly FlagSpec[] = [
  flag("log-level", "string", "info", "Minimum log level: debug, info, warn, error, panic or fatal."),
  flag("log-format", "string", "json", "Log format: json or console."),
  flag(
    "log-outputs",
    "words",
    "default",
    "Comma-separated list of log targets: default, stderr, stdout or file paths. Alternatively, systemd/journal as the only target.",
  ),
  flag("logger", "string", "zap", "Logger to use. Only zap is supported."),
  flag(
    "enable-log-rotation",
    "boolean",
    "false",
    "Rotate the log file when it reaches its maximum size. --log-outputs must name exactly one file.",
  ),
  flag(
    "log-rotation-config-json",
    "string",
    '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    "Log rotation settings as JSON: maxsize is the file size in MiB, maxage (days) and maxbackups (files) limit the rotated files kept (0 means no limit), localtime uses local time in their names, and compress compresses them.",
  ),
  choice(
    "metrics",
    "basic",
    ["basic", "extensive"],
    "Level of detail of the metrics: basic, or extensive to add request latency histograms.",
  ),
  flag(
    "enable-pprof",
    "boolean",
    "false",
    "Serve profiles for go tool pprof under /debug/pprof/ on the client URLs. --log-level=debug also enables this.",
  ),
  flag(
    "enable-distributed-tracing",
    "boolean",
    "false",
    "Export a span for each sampled request to an OpenTelemetry collector (OTLP over gRPC).",
  ),
  flag(
    "distributed-tracing-address",
    "string",
    "localhost:4317",
    "Host and port of the OpenTelemetry collector.",
  ),
  flag("distributed-tracing-service-name", "string", "etcd", "Service name reported in spans."),
  flag(
    "distributed-tracing-instance-id",
    "string",
    "",
    "Service instance ID reported in spans, which identifies this member.",
  ),
  flag(
    "distributed-tracing-sampling-rate",
    "int",
    "0",
    "Number of requests per million that start a new trace. A request that is already part of a trace follows that trace's sampling decision.",
  ),
];

export const auditFlags: readonly FlagSpec[] = [
  flag(
    "audit-log-output",
    "string",
    "",
    "Write one JSON line for each write, login, rejection and administrative request to stdout, stderr or this file. By default, there is no audit log.",
  ),
  flag("audit-log-reads", "boolean", "false", "Also log reads and watches in the audit log."),
  flag(
    "audit-log-prefixes",
    "words",
    "",
    "Comma-separated list of key prefixes. The audit log then has only the reads and writes that touch one of them. Write \\x2c for a comma in a prefix.",
  ),
  flag("audit-log-max-size", "uint32", "100", "Size in MiB at which the audit log file is rotated."),
  flag("audit-log-max-backups", "uint32", "10", "Number of rotated audit log files to keep. 0 keeps all."),
];
