// Classifies every kind of action. The compiler rejects a kind without a row, so no action is harmless by default.
import { volumeNameOf } from "../../model/names.ts";
import { objectKey } from "../../render/objects.ts";
import type { Action } from "./action.ts";

export type ActionOf<Kind> = Action & { readonly kind: Kind };

/**
 * A destructive action deletes something, changes membership or overwrites state, so it is decided again from an uncached read.
 * An action in the background does not count as progress in the cluster's conditions.
 */
type Effect = "Safe" | "Background" | "Destructive" | "DestructiveInBackground";

interface Row<A> {
  /** The folder whose act.ts performs the action. */
  readonly subject:
    | "objects"
    | "members"
    | "storage"
    | "tls"
    | "accounts"
    | "migration"
    | "bootstrap"
    | "restore";
  readonly effect: Effect | ((action: A) => Effect);
  /** Returns what the action changes, and the member that this belongs to. */
  readonly target: (action: A) => { readonly name: string; readonly member?: string | undefined };
}

const wholeCluster = () => ({ name: "" });
const named = (action: { readonly name: string; readonly member?: string }) => action;
const member = ({ member }: { readonly member: string }) => ({ name: member, member });
const namedMember = ({ name }: { readonly name: string }) => ({ name, member: name });
const volume = ({ name }: { readonly name: string }) => ({
  name,
  member: name.slice(volumeNameOf("").length),
});
const authority = ({ plane }: { readonly plane: string }) => ({ name: plane });
const binding = ({ ref }: ActionOf<"WriteBinding" | "DeleteBinding">) => ({
  name: `${ref.namespace}/${ref.name}`,
});
const appliedObject = ({ object }: ActionOf<"CreateObject" | "ApplyObject">) => ({ name: objectKey(object) });
const foundObject = ({ object }: ActionOf<"OwnObject" | "LabelObject">) => ({
  name: `${object.kind}/${object.name}`,
});
/** A deletion that is rejected because of the replacement Pod must not postpone a plain one. */
const deletedPod = ({ name, isReplaced, successor }: ActionOf<"DeletePod">) => ({
  name: isReplaced ? `${name} replaced${successor === undefined ? "" : ` by ${successor}`}` : name,
  member: name,
});
const effectOfMember = ({ spec }: ActionOf<"CreateMember">) =>
  spec.role === "Seed" || spec.initialCluster !== undefined ? "Destructive" : "Safe";
const effectOfPod = ({ initialClusterState }: ActionOf<"CreatePod">) =>
  initialClusterState === "new" ? "Destructive" : "Safe";

/** A stale record shows first as a difference from the CA Secret, so the many other Secrets need no uncached read. */
const effectOfTrust = ({ name }: ActionOf<"UpdateTrust">) =>
  name.endsWith("-ca") ? "DestructiveInBackground" : "Background";

const table = {
  CreateObject: { subject: "objects", effect: "Safe", target: appliedObject },
  ApplyObject: { subject: "objects", effect: "Safe", target: appliedObject },
  DeleteAlias: { subject: "objects", effect: "Destructive", target: named },
  OwnObject: { subject: "objects", effect: "Destructive", target: foundObject },
  LabelObject: { subject: "objects", effect: "Safe", target: foundObject },
  ReleaseCluster: { subject: "objects", effect: "Destructive", target: named },
  CreateMember: { subject: "members", effect: effectOfMember, target: namedMember },
  UpdateMember: { subject: "members", effect: "Safe", target: namedMember },
  DeleteMember: { subject: "members", effect: "Destructive", target: namedMember },
  CreatePod: { subject: "members", effect: effectOfPod, target: member },
  RestorePod: { subject: "members", effect: "Destructive", target: member },
  UpdatePod: { subject: "members", effect: "Safe", target: namedMember },
  DeletePod: { subject: "members", effect: "Destructive", target: deletedPod },
  AddLearner: { subject: "members", effect: "Destructive", target: member },
  PromoteMember: { subject: "members", effect: "Destructive", target: member },
  RemoveMember: { subject: "members", effect: "Destructive", target: member },
  UpdatePeerUrl: { subject: "members", effect: "Destructive", target: member },
  MoveLeader: { subject: "members", effect: "Destructive", target: ({ from }) => member({ member: from }) },
  DisarmCorrupt: { subject: "members", effect: "Destructive", target: ({ id }) => ({ name: id }) },
  CreateVolume: { subject: "storage", effect: "Safe", target: member },
  ResizeVolume: { subject: "storage", effect: "Safe", target: volume },
  UnlabelVolume: { subject: "storage", effect: "Safe", target: volume },
  ClaimVolume: { subject: "storage", effect: "Destructive", target: volume },
  LatchVolume: { subject: "storage", effect: "Safe", target: volume },
  RecordOnVolume: { subject: "storage", effect: "DestructiveInBackground", target: volume },
  RecordPod: { subject: "storage", effect: "Background", target: volume },
  QuarantineVolume: { subject: "storage", effect: "Destructive", target: volume },
  DeleteVolume: { subject: "storage", effect: "Destructive", target: volume },
  CreateDefrag: { subject: "storage", effect: "Destructive", target: named },
  WriteDefrag: { subject: "storage", effect: "Destructive", target: named },
  DeleteDefrag: { subject: "storage", effect: "Destructive", target: named },
  Defragment: { subject: "storage", effect: "Destructive", target: member },
  CreateAuthority: { subject: "tls", effect: "DestructiveInBackground", target: authority },
  RotateAuthority: { subject: "tls", effect: "DestructiveInBackground", target: authority },
  IssueCertificate: { subject: "tls", effect: "Background", target: named },
  UpdateTrust: { subject: "tls", effect: effectOfTrust, target: named },
  UpdatePodTrust: { subject: "tls", effect: "DestructiveInBackground", target: namedMember },
  ReclaimSecret: { subject: "tls", effect: "DestructiveInBackground", target: named },
  MakePassword: { subject: "accounts", effect: "Background", target: ({ ref }) => ({ name: ref.secret }) },
  KeepPassword: { subject: "accounts", effect: "Safe", target: named },
  WriteBinding: { subject: "accounts", effect: "Background", target: binding },
  DeleteBinding: { subject: "accounts", effect: "Background", target: binding },
  ChangeAccounts: { subject: "accounts", effect: "DestructiveInBackground", target: wholeCluster },
  TakeOverService: { subject: "migration", effect: "Destructive", target: named },
  ScaleStatefulSet: { subject: "migration", effect: "Destructive", target: named },
  CreateCheckPod: { subject: "migration", effect: "Safe", target: named },
  CreateSnapshot: { subject: "migration", effect: "Safe", target: named },
  CopySecret: { subject: "migration", effect: "Background", target: named },
  DiscardFounder: { subject: "bootstrap", effect: "Destructive", target: member },
  DeletePods: { subject: "restore", effect: "Destructive", target: wholeCluster },
} as const satisfies { readonly [Kind in Action["kind"]]: Row<ActionOf<Kind>> };

type Subject = Row<Action>["subject"];

/** The actions of one subject. */
export type ActionOn<S extends Subject> = ActionOf<
  { [Kind in Action["kind"]]: (typeof table)[Kind]["subject"] extends S ? Kind : never }[Action["kind"]]
>;

function rowOf(action: Action): Row<Action> {
  return table[action.kind] as Row<Action>;
}

function effectOf(action: Action): Effect {
  const { effect } = rowOf(action);
  return typeof effect === "string" ? effect : effect(action);
}

export function isActionOn<S extends Subject>(subject: S, action: Action): action is ActionOn<S> {
  return rowOf(action).subject === subject;
}

export function isDestructive(action: Action): boolean {
  return effectOf(action).startsWith("Destructive");
}

export function isBackgroundAction(action: Action): boolean {
  return effectOf(action).endsWith("Background");
}

/** Returns a key that is equal for the same kind of action on the same object. */
export function actionKeyOf(action: Action): string {
  return keyOf(action.kind, rowOf(action).target(action).name);
}

/** Returns the key of an action of this kind on the object with this name. */
export function keyOf(kind: Action["kind"], name: string): string {
  return `${kind} ${name}`.trimEnd();
}

/** Returns the keys of the actions whose rejections no longer matter once this action has succeeded. */
export function settledKeysOf(action: Action): readonly string[] {
  const createsPod = action.kind === "CreatePod" || action.kind === "RestorePod";
  return createsPod
    ? [keyOf("CreatePod", action.member), keyOf("RestorePod", action.member)]
    : [actionKeyOf(action)];
}

/** Returns the member that the action concerns, if there is one. */
export function memberOf(action: Action): string | undefined {
  return rowOf(action).target(action).member;
}
