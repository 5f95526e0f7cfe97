// The health endpoints and their checks, with the same response texts as etcd.

import type { Logger } from "../../lib/log.ts";
import type { HealthMetrics, HttpStatus } from "./status-port.ts";

export interface TextResponse {
  readonly status: number;
  readonly body: string;
}

/** Serves `/health`. The alarms are checked first, then the leader, then a read. */
export async function serveHealth(
  member: HttpStatus,
  query: URLSearchParams,
  { log, metrics }: { readonly log: Logger; readonly metrics: HealthMetrics },
): Promise<TextResponse> {
  const isSerializable = query.get("serializable") === "true";
  const reason = await healthProblem(member, new Set(query.getAll("exclude")), { isSerializable, log });
  const isHealthy = reason === "";
  metrics.health(isHealthy);
  const body = JSON.stringify({ health: String(isHealthy), reason });
  if (isHealthy) return { status: 200, body };
  log.warn("/health error", { output: body, "status-code": 503 });
  return { status: 503, body: `${body}\n` };
}

async function healthProblem(
  member: HttpStatus,
  excluded: ReadonlySet<string>,
  { isSerializable, log }: { readonly isSerializable: boolean; readonly log: Logger },
): Promise<string> {
  const alarm = member.alarms().find(({ name }) => !excluded.has(name));
  if (alarm !== undefined) {
    log.warn("serving /health false due to an alarm", { alarm: alarm.text });
    return `ALARM ${alarm.name}`;
  }
  if (!isSerializable && !member.hasLeader()) {
    log.warn("serving /health false; no leader");
    return "RAFT NO LEADER";
  }
  try {
    await member.probeRead({ isSerializable });
    return "";
  } catch (error) {
    log.warn("serving /health false; Range fails", { error });
    return `RANGE ERROR:${errorText(error)}`;
  }
}

type Check = (member: HttpStatus) => Promise<void>;

const serializableRead: Check = (member) => member.probeRead({ isSerializable: true });

const checks: Readonly<Record<"livez" | "readyz", Readonly<Record<string, Check>>>> = {
  livez: { serializable_read: serializableRead },
  readyz: {
    data_corruption: async (member) => failOnAlarm(member, "CORRUPT"),
    serializable_read: serializableRead,
    linearizable_read: (member) => member.probeRead({ isSerializable: false }),
    non_learner: async (member) => {
      if (member.isLearner()) throw new Error("not supported for learner");
    },
  },
};

function failOnAlarm(member: HttpStatus, alarm: string): void {
  if (member.alarms().some(({ name }) => name === alarm)) throw new Error(`alarm activated: ${alarm}`);
}

export type CheckType = keyof typeof checks;

/** Returns the names of the checks, which are also the paths below `/livez` and `/readyz`. */
export function checkNames(type: CheckType): readonly string[] {
  return Object.keys(checks[type]);
}

/** Serves `/livez` or `/readyz`. If `only` is given, just that check runs. */
export async function serveChecks(
  type: CheckType,
  only: string | undefined,
  member: HttpStatus,
  query: URLSearchParams,
  { log, metrics }: { readonly log: Logger; readonly metrics: HealthMetrics },
): Promise<TextResponse> {
  const names = only === undefined ? includedChecks(type, query, log) : [only];
  let isOk = true;
  let lines = "";
  for (const name of names) {
    const problem = await checkError(checks[type][name] as Check, member);
    metrics.check(type, name, problem === undefined);
    lines += problem === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${problem}\n`;
    if (problem !== undefined) isOk = false;
  }
  if (isOk) return { status: 200, body: `${query.has("verbose") ? lines : ""}ok\n` };
  const path = only === undefined ? `/${type}` : `/${type}/${only}`;
  log.error("Health check error", { path, reason: lines, "status-code": 503 });
  return { status: 503, body: `${lines}\n` };
}

async function checkError(check: Check, member: HttpStatus): Promise<string | undefined> {
  try {
    await check(member);
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}

function includedChecks(type: CheckType, query: URLSearchParams, log: Logger): readonly string[] {
  const names = checkNames(type);
  const excluded = new Set(query.getAll("exclude").filter((name) => name !== ""));
  const unknown = [...excluded].filter((name) => !names.includes(name));
  if (unknown.length > 0) {
    log.warn("some health checks cannot be excluded", {
      "missing-health-checks": unknown.map((name) => JSON.stringify(name)).join(","),
    });
  }
  return names.filter((name) => !excluded.has(name));
}

function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
