// The interface through which the HTTP server reads the member's state.

export interface RaisedAlarm {
  readonly name: string;
  /** The member and the alarm in etcd's log format, for example "memberID:7 alarm:NOSPACE ". */
  readonly text: string;
}

export interface HttpStatus {
  /** Returns the active alarms of all members. */
  alarms(): readonly RaisedAlarm[];
  hasLeader(): boolean;
  isLearner(): boolean;
  /**
   * Reads at most one key, without checking permissions. Unless `isSerializable` is true, the read is linearizable and
   * waits for the pending writes. Rejects with the error that a client would get, at the latest after the request timeout.
   */
  probeRead(options: { readonly isSerializable: boolean }): Promise<void>;
  /** The etcd version that this member reports, such as "3.6.14". */
  serverVersion(): string;
  /** The version of the cluster, such as "3.6.0"; undefined until the cluster has decided on one. */
  clusterVersion(): string | undefined;
  /** The storage version, such as "3.6.0". */
  storageVersion(): string;
  /** The command line, without its secrets. */
  readonly commandLine: readonly string[];
  /** The variables of /debug/vars. Each value can be written as JSON. */
  debugVars(): Readonly<Record<string, unknown>>;
}

/** Collects the profiles of /debug/pprof/, in the format of `go tool pprof`. */
export interface ProfilePort {
  /**
   * Resolves to a CPU profile of the next `seconds`, or until `signal` is aborted. Resolves to undefined when another
   * CPU profile is in progress.
   */
  cpu(seconds: number, signal: AbortSignal): Promise<Uint8Array | undefined>;
  /** Resolves to a heap profile. With `collectsFirst`, a GC runs first. */
  heap(options: { readonly collectsFirst: boolean }): Promise<Uint8Array>;
}

/** Counts the results of health requests. */
export interface HealthMetrics {
  health(isHealthy: boolean): void;
  check(type: "livez" | "readyz", name: string, isOk: boolean): void;
}
