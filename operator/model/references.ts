export type { BrokenReference, References } from "../kube/references.ts";
