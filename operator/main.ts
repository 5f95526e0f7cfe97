// The operator's entry point: flags, logging, signals and the exit code.
import { destination, pino } from "pino";
import { createTransport } from "../node/common/kube/transport.ts";
import {
  exitProcess,
  installLookup,
  memberPoolThreads,
  plainLine,
  startThreadPool,
} from "../node/common/lib.ts";
import { defaultAccess } from "./kube/access.ts";
import { describeError, type LogFields, type Logger } from "./lib/log.ts";
import { realClock } from "./lib/real-clock.ts";
import { runOperator } from "./operator.ts";
import { removeAll } from "./remove-all.ts";
import { settingsOf, usage } from "./settings.ts";

// The operator dials the members of every cluster, so it needs as many lookup threads as a member.
const pool = startThreadPool(memberPoolThreads);
if (!pool.ok) {
  console.error(`the operator cannot start: ${pool.error}`);
  exitProcess(1);
}
installLookup();

// Go programs ignore these signals. Node would exit, or on SIGUSR1 open its inspector, which asks for no password.
for (const signal of ["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGVTALRM", "SIGXCPU", "SIGIO", "SIGPWR"]) {
  process.on(signal, () => {});
}

/** An API server that does not respond must not keep the operator alive. The chart's grace period is 30 s. */
const shutdownMsMax = 20_000;

const output = destination(1);
const logger = pino(
  {
    base: null,
    timestamp: () => `,"ts":"${new Date().toISOString()}"`,
    messageKey: "msg",
    formatters: { level: (label) => ({ level: label }) },
  },
  { write: (line) => output.write(`${plainLine(line.trimEnd())}\n`) },
);
const log: Logger = {
  info: (message: string, fields?: LogFields) => logger.info(fields ?? {}, message),
  warn: (message: string, fields?: LogFields) => logger.warn(fields ?? {}, message),
  error: (message: string, fields?: LogFields) => logger.error(fields ?? {}, message),
};

if (process.argv.includes("--help")) {
  process.stdout.write(usage);
  exitProcess(0);
}

const stop = new AbortController();
for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.on(signal, () => {
    log.info("stopping", { signal });
    stop.abort();
    setTimeout(() => {
      log.error("the shutdown did not finish in time", { shutdownMsMax });
      exitProcess(1);
    }, shutdownMsMax);
  });
}

try {
  const [word, ...flags] = process.argv.slice(2);
  const access = defaultAccess(process.env["KUBECONFIG"]);
  if (word === "remove-all") {
    const { namespaces } = settingsOf(flags);
    const client = createTransport(access, { userAgent: "etcdlike-operator" });
    await removeAll({ client, clock: realClock, log, namespaces }, stop.signal);
    exitProcess(stop.signal.aborted ? 1 : 0);
  }
  const settings = settingsOf(process.argv.slice(2), process.env["KUBERNETES_SERVICE_HOST"]);
  const outcome = await runOperator(settings, access, log, stop.signal);
  // A process that has lost leadership exits, so that it never acts on stale in-memory state.
  exitProcess(outcome === "stopped" ? 0 : 1);
} catch (error) {
  log.error("the operator exited with an error", { error: describeError(error) });
  exitProcess(1);
}
