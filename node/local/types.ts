// The types of the package's exports. The build joins this file and index.ts into the package's declarations, so this
// file imports nothing.

interface StartOptions {
  /** Further flags of a member, such as `--quota-backend-bytes=1000000`. They override the other options. */
  readonly flags?: readonly string[] | undefined;
  /** How long a member may take to become ready. The default is 60,000. */
  readonly startTimeoutMs?: number | undefined;
  /** Receives each line that a member logs, and the member's name. By default, the log is discarded. */
  readonly onLog?: ((line: string, name: string) => void) | undefined;
}

export interface MemberOptions extends Omit<StartOptions, "onLog"> {
  /** The data directory, which is kept. The default is a temporary directory, which is deleted. */
  readonly dataDir?: string | undefined;
  /** The client port on 127.0.0.1. The default is a free port. */
  readonly clientPort?: number | undefined;
  /** Receives each line that the member logs. By default, the log is discarded. */
  readonly onLog?: ((line: string) => void) | undefined;
}

export interface Member extends AsyncDisposable {
  /** The client URLs, such as `http://127.0.0.1:41234`. */
  readonly endpoints: string[];
  /** Shuts the member down and waits for its exit. Rejects with the reason if the member has failed. */
  stop(): Promise<void>;
}

export interface ClusterOptions extends StartOptions {
  /** The number of members. The default is 3. */
  readonly size?: number | undefined;
  /** Clients and peers must use TLS, with a client certificate. The certificates are generated. */
  readonly tls?: boolean | undefined;
  /** Enables authentication, with a generated password for `root`. */
  readonly auth?: boolean | undefined;
}

export interface Cluster extends AsyncDisposable {
  /** The client URL of each member. A member keeps its URL across restarts. */
  readonly endpoints: string[];
  readonly members: ClusterMember[];
  /** With the option `tls`: the CA certificate, and a client's certificate and key, in PEM. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | undefined;
  /** With the option `auth`: the credentials of `root`. */
  readonly auth: { readonly username: string; readonly password: string } | undefined;
  /** The `ETCDCTL_*` variables with which etcdctl and etcdlike connect. With `tls`, they name the PEM files. */
  readonly env: Readonly<Record<string, string>>;
  /** Waits until a majority has a leader, and returns the leader. Rejects after `timeoutMs`, 30,000 by default. */
  leader(timeoutMs?: number): Promise<ClusterMember>;
  /** Kills all members and deletes their data. Rejects with the reason if a member has exited by itself. */
  stop(): Promise<void>;
}

export interface ClusterMember {
  /** `m1`, `m2` and so on. */
  readonly name: string;
  readonly endpoint: string;
  readonly state: "running" | "paused" | "stopped";
  /** Sends SIGKILL and waits for the exit. The data is kept, and the member's connections are closed at once. */
  kill(): Promise<void>;
  /** Sends SIGSTOP. The connections stay open and silent, as when a host is lost. Throws if the member is stopped. */
  pause(): void;
  /** Sends SIGCONT. Throws if the member is stopped. */
  resume(): void;
  /**
   * Starts the member on its data, after a graceful shutdown unless it is stopped. Resolves when it serves requests, or
   * without waiting for that if a majority is not running. Rejects with the reason if it cannot start.
   */
  restart(): Promise<void>;
}
