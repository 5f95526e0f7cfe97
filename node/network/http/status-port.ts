// The port through which the HTTP server asks the member about its state.

export interface RaisedAlarm {
  readonly name: string;
  /** Member and name as etcd's log lines have them, for example "memberID:7 alarm:NOSPACE ". */
  readonly text: string;
}

export interface HttpStatus {
  /** Returns the active alarms of all members. */
  alarms(): readonly RaisedAlarm[];
  hasLeader(): boolean;
  isLearner(): boolean;
  /**
   * Reads at most one key, without checking permissions. The read is linearizable unless `isSerializable` is true.
   * Rejects with the error that a client would get, within the time that a request may take.
   */
  probeRead(options: { readonly isSerializable: boolean }): Promise<void>;
  /** The etcd release that this member names as its own, such as "3.6.14". */
  serverVersion(): string;
  /** The version of the cluster, such as "3.6.0"; undefined until the cluster has decided on one. */
  clusterVersion(): string | undefined;
  /** The version of the store's layout, such as "3.6.0". */
  storageVersion(): string;
  /** The variables of /debug/vars. Each value can be written as JSON. */
  debugVars(): Readonly<Record<string, unknown>>;
}

/** Makes the profiles of /debug/pprof/, in the format of `go tool pprof`. */
export interface ProfilePort {
  /**
   * Resolves to where processor time went in the next `seconds`, or until `signal` is aborted. Resolves to undefined
   * when another such profile is being taken.
   */
  cpu(seconds: number, signal: AbortSignal): Promise<Uint8Array | undefined>;
  /** Resolves to what holds memory now; with `collectsFirst`, after what is not needed any more was freed. */
  heap(options: { readonly collectsFirst: boolean }): Promise<Uint8Array>;
}

/** Counts the results of health requests. */
export interface HealthMetrics {
  health(isHealthy: boolean): void;
  check(type: "livez" | "readyz", name: string, isOk: boolean): void;
}
