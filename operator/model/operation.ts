// The operation in progress, as a union by type. status.operation stores every type in one record, in which most fields are
// optional. Each type here has only the fields that it uses, and api/cluster-status.ts describes them.

import { must, never } from "../../node/common/lib.ts";
import type { OperationRecord } from "../api/cluster-status.ts";
import { definedOf } from "./defined.ts";

type Of<Type extends OperationRecord["type"], Field extends keyof OperationRecord = never> = {
  readonly type: Type;
} & Pick<OperationRecord, "member" | "reason" | "startedAt" | "holder" | "message" | Field>;

/** `member` is the first founder. */
export type BootstrapOperation = Of<"Bootstrap", "isPreparing">;
export type AddOperation = Of<"Add", "isAbandoned">;
/** `member` is the old member, and `replacement` is its successor. */
export type ReplaceOperation = Of<"Replace", "order" | "makesRoom" | "isAbandoned"> & {
  readonly replacement: string;
};
export type RemoveOperation = Of<"Remove">;
export type UpdateOperation = Of<"Update">;
export type FenceOperation = Of<"Fence">;
export type DefragmentOperation = Of<"Defragment", "run">;
export type AdoptOperation = Of<"Adopt", "clusterId">;
/** `member` is the founder of the new cluster. `runUid` is missing if the operation's first record was lost. */
export type RestoreOperation = Of<
  "Restore",
  "run" | "runUid" | "runCreatedAt" | "survivor" | "isLossless" | "isSecured" | "isPreparing" | "isAbandoned"
>;

export type JoinOperation = AddOperation | ReplaceOperation;

export type Operation =
  | BootstrapOperation
  | JoinOperation
  | RemoveOperation
  | UpdateOperation
  | FenceOperation
  | DefragmentOperation
  | AdoptOperation
  | RestoreOperation;

/** Parses status.operation. */
export function parseOperation(record: OperationRecord): Operation {
  const { type, member, reason, startedAt, holder, message, isPreparing, isAbandoned, run } = record;
  const common = { member, reason, startedAt, holder, ...definedOf({ message }) };
  switch (type) {
    case "Bootstrap":
      return { type, ...common, ...definedOf({ isPreparing }) };
    case "Add":
      return { type, ...common, ...definedOf({ isAbandoned }) };
    case "Replace": {
      const { order, makesRoom } = record;
      const replacement = must(record.replacement, "a replacement names the successor");
      return { type, ...common, replacement, ...definedOf({ order, makesRoom, isAbandoned }) };
    }
    case "Remove":
    case "Update":
    case "Fence":
      return { type, ...common };
    case "Defragment":
      return { type, ...common, ...definedOf({ run }) };
    case "Adopt":
      return { type, ...common, ...definedOf({ clusterId: record.clusterId }) };
    case "Restore": {
      const { runUid, runCreatedAt, survivor, isLossless, isSecured } = record;
      const source = { run, runUid, runCreatedAt, survivor, isLossless };
      return {
        type,
        ...common,
        ...definedOf({ ...source, isSecured, isPreparing, isAbandoned }),
      };
    }
    default:
      return never(type);
  }
}

/** Returns the name of the member that the operation adds to a running cluster, if it adds one. */
export function joinerOf(operation: Operation | undefined): string | undefined {
  if (operation?.type === "Add") return operation.member;
  return operation?.type === "Replace" ? operation.replacement : undefined;
}
