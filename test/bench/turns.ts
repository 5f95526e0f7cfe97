// Measures several clusters in short turns, with all others suspended. A change in the machine's speed then affects
// them equally, and one cluster's background work cannot slow down another. The clock does not stop for a suspended
// member, so its periodic work counts for more per request than it would without turns.
import type { Cluster } from "../tools/cluster.ts";
import { preciseCpuSecondsOfAll } from "./process.ts";

export interface Player {
  /** It must be suspended when the turns begin, and is suspended when they end. */
  readonly cluster: Cluster;
  /** Sends this many requests, and resolves when all have succeeded. */
  readonly send: (count: number) => Promise<unknown>;
}

export interface TurnOptions {
  /** The number of requests that each player sends before the first round. */
  readonly warmUpRequests: number;
  readonly rounds: number;
}

export interface Cost {
  /** The CPU time of all threads of all members, background work included. */
  readonly cpuMicrosPerRequest: number;
  readonly requestsPerSecond: number;
}

/** With two players, each is suspended for two turns in a row, which must be less than an election timeout. */
const turnMs = 250;
/** An even number, so that each player is first as often as last. */
const turnsPerRound = 12;
const firstTurnRequests = 200;

export function suspend(cluster: Cluster): void {
  for (const { pid } of cluster.processes) process.kill(pid, "SIGSTOP");
}

export function resume(cluster: Cluster): void {
  for (const { pid } of cluster.processes) process.kill(pid, "SIGCONT");
}

/** Resumes a suspended cluster until `work` has settled. */
export async function whileResumed<T>(cluster: Cluster, work: () => Promise<T>): Promise<T> {
  resume(cluster);
  return work().finally(() => suspend(cluster));
}

/**
 * Returns each player's cost in each round. All players get the same number of requests in a turn, so their stores stay
 * alike. The warm-up finds the number for which the slowest player takes `turnMs`.
 */
export async function takeTurns(players: readonly Player[], options: TurnOptions): Promise<Cost[][]> {
  let count = firstTurnRequests;
  for (let [turn, sent] = [0, 0]; sent < options.warmUpRequests; turn++) {
    const slowestMs = Math.max(...(await playTurn(players, turn, count)));
    sent += count;
    // The geometric mean with the last number, so that one stall does not decide the length of all turns.
    count = Math.ceil(count * Math.sqrt(turnMs / slowestMs));
  }
  const rounds: Cost[][] = [];
  while (rounds.length < options.rounds) rounds.push(await playRound(players, count));
  return rounds;
}

async function playRound(players: readonly Player[], count: number): Promise<Cost[]> {
  const cpuSeconds = () =>
    Promise.all(players.map(({ cluster }) => preciseCpuSecondsOfAll(cluster.processes)));
  const before = await cpuSeconds();
  let totalsMs = players.map(() => 0);
  for (let turn = 0; turn < turnsPerRound; turn++) {
    const durationsMs = await playTurn(players, turn, count);
    totalsMs = totalsMs.map((totalMs, i) => totalMs + (durationsMs[i] as number));
  }
  const requests = count * turnsPerRound;
  return (await cpuSeconds()).map((after, i) => ({
    cpuMicrosPerRequest: ((after - (before[i] as number)) * 1e6) / requests,
    requestsPerSecond: (requests * 1_000) / (totalsMs[i] as number),
  }));
}

/** Returns the milliseconds that each player took. Every other turn reverses their order. */
async function playTurn(players: readonly Player[], turn: number, count: number): Promise<number[]> {
  const durationsMs: number[] = [];
  const entries = [...players.entries()];
  for (const [i, { cluster, send }] of turn % 2 === 0 ? entries : entries.reverse()) {
    const startedMs = performance.now();
    await whileResumed(cluster, () => send(count));
    durationsMs[i] = performance.now() - startedMs;
  }
  return durationsMs;
}
