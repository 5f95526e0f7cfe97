// The part of the members' maintenance rules that the operator follows too.

export { defragmentInTurn, quotaShares } from "../lib/maintenance-limits.ts";
