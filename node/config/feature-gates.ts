// etcd's feature gates with the names, stages and defaults of 3.6 and 3.7, and whether etcdlike supports each gate.

import { type Parsed, parseBoolean } from "./values.ts";

/**
 * How this member treats a gate or a flag:
 * - `implemented`: it works as in etcd.
 * - `inert`: any value is accepted, because the setting has nothing to act on here.
 * - `rejected`: any value but the default fails startup with an error that names the setting.
 */
export type Support = "implemented" | "inert" | "rejected";

export interface GateSpec {
  readonly stage: "ALPHA" | "BETA";
  readonly default: boolean;
  readonly support: Support;
  /** A one-line description for the documentation, or the reason why the gate is not implemented. */
  readonly about: string;
}

export const featureGates = {
  AllAlpha: gate(
    "ALPHA",
    false,
    "implemented",
    "Enables every alpha gate that --feature-gates does not set explicitly.",
  ),
  AllBeta: gate(
    "BETA",
    false,
    "implemented",
    "Enables every beta gate that --feature-gates does not set explicitly.",
  ),
  CompactHashCheck: gate(
    "ALPHA",
    false,
    "implemented",
    "The leader raises the CORRUPT alarm if the compaction hashes of the members differ, unless the member that differs exits.",
  ),
  FastLeaseKeepAlive: gate(
    "BETA",
    true,
    "inert",
    "leases never expire while their renewals wait for entries to be applied",
  ),
  InitialCorruptCheck: gate(
    "ALPHA",
    false,
    "implemented",
    "Before serving clients, a member compares its data with that of its peers, and exits if they differ.",
  ),
  LeaseCheckpoint: gate(
    "ALPHA",
    false,
    "implemented",
    "The leader replicates the remaining TTL of each lease, so that a leader change does not reset it.",
  ),
  LeaseCheckpointPersist: gate(
    "ALPHA",
    false,
    "inert",
    "the remaining TTL of a lease is always persisted, as in etcd 3.6",
  ),
  PriorityRequest: gate(
    "ALPHA",
    false,
    "implemented",
    "A member that is behind in applying entries accepts lease revocations up to twice the usual lag.",
  ),
  SetMemberLocalAddr: gate(
    "ALPHA",
    false,
    "implemented",
    "Outgoing peer connections use the first IP address in the advertised peer URLs as their source address.",
  ),
  StopGRPCServiceOnDefrag: gate(
    "ALPHA",
    false,
    "inert",
    "the member keeps serving requests during defragmentation",
  ),
  TxnModeWriteWithSharedBuffer: gate("BETA", true, "inert", "transactions do not use a shared buffer"),
} as const;

/** Gates added in etcd 3.7. They are always accepted, but appear in the metrics only at cluster version 3.7. */
export const gatesAddedIn37: readonly string[] = ["FastLeaseKeepAlive", "PriorityRequest"];

function gate(stage: GateSpec["stage"], fallback: boolean, support: Support, about: string): GateSpec {
  return { stage, default: fallback, support, about };
}

export type FeatureGate = keyof typeof featureGates;

export type FeatureGates = Readonly<Record<FeatureGate, boolean>>;

export const gateEntries = Object.entries(featureGates) as readonly (readonly [FeatureGate, GateSpec])[];

/** Parses a list such as "A=true,B=false". */
export function parseGates(text: string): Parsed<ReadonlyMap<FeatureGate, boolean>> {
  const gates = new Map<FeatureGate, boolean>();
  for (const part of text.split(",").filter((word) => word.trim() !== "")) {
    const [name = "", value] = part.split("=", 2).map((word) => word.trim());
    if (value === undefined) return { ok: false, error: `missing bool value for ${name}` };
    const isOn = parseBoolean(value);
    if (!isOn.ok) {
      return {
        ok: false,
        error: `invalid value of ${name}=${value}, err: strconv.ParseBool: parsing "${value}": invalid syntax`,
      };
    }
    if (!isGate(name)) return { ok: false, error: `unrecognized feature gate: ${name}` };
    gates.set(name, isOn.value);
  }
  return { ok: true, value: gates };
}

/** Returns each gate's explicit value, else true if AllAlpha or AllBeta enables its stage, else its default. */
export function resolveGates(explicit: ReadonlyMap<FeatureGate, boolean>): FeatureGates {
  const resolved = {} as Record<FeatureGate, boolean>;
  for (const [name, { stage, default: fallback }] of gateEntries) {
    const stageGate = explicit.get(stage === "ALPHA" ? "AllAlpha" : "AllBeta");
    resolved[name] = explicit.get(name) ?? (stageGate === true ? true : fallback);
  }
  return resolved;
}

function isGate(name: string): name is FeatureGate {
  return Object.hasOwn(featureGates, name);
}
