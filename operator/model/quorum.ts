// Quorum arithmetic. It always counts the voters in the member list, never Pods or spec.replicas.

/** Returns the quorum size for this number of voters. */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export interface Votes {
  readonly voters: number;
  /** The number of voters that serve linearizable reads, excluding the member in question. */
  readonly healthyOthers: number;
}

/** Whether the cluster stays writable while this voter is down. A single voter may always restart, as there is no alternative. */
export function canRestart({ voters, healthyOthers }: Votes): boolean {
  return voters === 1 || healthyOthers >= quorumOf(voters);
}

/** Whether the remaining voters have quorum after this one is removed. */
export function canRemove({ voters, healthyOthers }: Votes): boolean {
  return voters > 1 && healthyOthers >= quorumOf(voters - 1);
}
