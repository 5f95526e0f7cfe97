// Opens the audit log's destination. A member imports this file only when the audit log is on.

import { AuditLog } from "../api/audit/audit-log.ts";
import type { AuditConfig } from "../config/audit-config.ts";
import { ConfigError } from "../config/sources.ts";
import type { Logger } from "../lib/log.ts";
import { fitToMemory, mebibyte } from "../lib/memory-limit.ts";
import { keyText } from "../lib/text/key-text.ts";
import { AuditOutput } from "../observe/audit/audit-output.ts";
import type { Destination, DestinationOptions } from "../observe/audit/destination.ts";
import { FileDestination } from "../observe/audit/file-destination.ts";
import { streamDestination } from "../observe/audit/stream-destination.ts";
import { mayBlock, nonBlocking } from "../observe/log-output.ts";
import { realClock } from "../observe/real-clock.ts";
import type { MemberMetrics } from "../observe/registry.ts";

/** A member starts without waiting any longer for a file on a hung disk. Its lines are queued meanwhile. */
const openTimeoutMs = 5000;
/** About 10,000 lines at a memory limit of 128 MiB, and 40,000 from 512 MiB on. */
const queueBytesMax = Math.min(8 * mebibyte, fitToMemory(32 * mebibyte));
/** The errors of a full or failing disk, and of a named pipe without a reader. Any other means that the path is wrong. */
const temporaryErrors: readonly (string | undefined)[] = ["ENOSPC", "EDQUOT", "EIO", "ENXIO"];

export interface OpenAuditLogOptions {
  readonly config: AuditConfig;
  readonly memberName: string;
  readonly log: Logger;
  readonly metrics: MemberMetrics;
  readonly stops: AsyncDisposableStack;
}

/** Throws ConfigError if the file cannot be opened for a reason that will not pass. */
export async function openAuditLog(options: OpenAuditLogOptions): Promise<AuditLog> {
  const { config, memberName, log, metrics, stops } = options;
  const open = (queue: DestinationOptions): Destination => destinationOf(config, queue);
  const { prefixes } = config;
  const output = new AuditOutput({
    memberName,
    prefixes,
    queueBytesMax,
    open,
    log,
    clock: realClock,
    wallMs: Date.now,
  });
  const { destination } = output;
  const close = (): void => output.close();
  // A fatal error exits the process without stopping the member.
  process.once("exit", close);
  stops.defer(() => {
    process.off("exit", close);
    close();
  });
  const failure =
    destination instanceof FileDestination ? await destination.opened(openTimeoutMs) : undefined;
  if (failure !== undefined) {
    if (!temporaryErrors.includes(failure.code)) {
      close();
      throw new ConfigError(`--audit-log-output: open ${config.output}: ${failure.text}`);
    }
    log.warn("failed to open the audit log; lines are dropped until it can be opened", {
      output: config.output,
      error: failure.text,
    });
  }
  metrics.attach(output.families);
  log.info("audit log is enabled", {
    output: config.output,
    reads: config.logsReads,
    prefixes: prefixes.map(keyText),
  });
  return new AuditLog(output, config);
}

function destinationOf({ output, rotation }: AuditConfig, queue: DestinationOptions): Destination {
  if (output !== "stdout" && output !== "stderr")
    return new FileDestination({ path: output, rotation }, queue);
  const descriptor = output === "stdout" ? 1 : 2;
  return mayBlock(descriptor)
    ? new FileDestination({ descriptor }, queue)
    : streamDestination(nonBlocking(descriptor), queue);
}
