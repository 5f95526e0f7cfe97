// The files through which the host and the program in the VM communicate.

/** Paths on the VM's disk. */
export const paths = {
  /** Has the layout of the member image. */
  installation: "/opt/etcdlike",
  /** The member's Node. The test program runs a copy, so that the member's cgroup is charged for these pages. */
  memberNode: "/usr/local/bin/node",
  testNode: "/test/node",
  testProgram: "/test/guest.mjs",
  /** An `Input` as JSON. */
  input: "/test/input.json",
  /** The host copies this directory back. */
  shared: "/shared",
  dataDir: "/shared/data",
  snapshot: "/shared/snapshot.db",
  /** The `StoreState` as JSON that the snapshot and the data directory have at the end. */
  output: "/shared/output.json",
} as const;

export interface StoreState {
  readonly revision: number;
  readonly hash: number;
}

export interface Input {
  readonly pageKib: number;
  /** The state of the data directory that the host has written. */
  readonly state: StoreState;
}
