// Builds the settings of distributed tracing, with etcd's checks.

import { reader } from "./flag-reader.ts";
import { ConfigError, type Settings } from "./sources.ts";

export interface TracingConfig {
  /** HOST:PORT of the collector. */
  readonly address: string;
  readonly serviceName: string;
  /** The service instance ID that is reported in spans; empty if not set. */
  readonly instanceId: string;
  readonly samplingRatePerMillion: number;
}

const rateMax = 1_000_000;

/** Returns undefined when tracing is off. */
export function buildTracing(settings: Settings): TracingConfig | undefined {
  const get = reader(settings);
  if (!get<boolean>("enable-distributed-tracing")) return undefined;
  const samplingRatePerMillion = get<number>("distributed-tracing-sampling-rate");
  if (samplingRatePerMillion < 0) throw invalid("positive", samplingRatePerMillion);
  if (samplingRatePerMillion > rateMax) throw invalid(`less than ${rateMax}`, samplingRatePerMillion);
  return {
    address: get("distributed-tracing-address"),
    serviceName: get("distributed-tracing-service-name"),
    instanceId: get("distributed-tracing-instance-id"),
    samplingRatePerMillion,
  };
}

/** Returns etcd's error for an invalid sampling rate, including its typo. */
function invalid(limit: string, rate: number): ConfigError {
  return new ConfigError(
    `distributed tracing configurition is not valid: (tracing sampling rate must be ${limit}): ${rate}`,
  );
}
