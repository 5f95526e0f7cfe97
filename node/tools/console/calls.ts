// The API between the console's web UI and its server. Both sides import these types.
//
// A request is POST /api/NAME with a JSON body. The response is a stream of JSON lines (`Line`).
// Keys and prefixes are escaped by `keyText`, so arbitrary bytes survive JSON, URLs and input fields.

export type Line<Result> =
  | { readonly progress: string; readonly partial?: Result | undefined }
  | { readonly result: Result }
  | { readonly error: string };

export interface Calls {
  about: Call<Empty, About>;
  overview: Call<Empty, Overview>;
  /** This makes each member read its whole store. A difference stays in the overview until the hashes are equal. */
  compareHashes: Call<Empty, HashComparison>;
  /** The keys and prefixes directly below a prefix. Revision 0 means the current revision. */
  names: Call<Parent & { start: string; revision: number }, Page<Child>>;
  /** The key counts and sizes of a prefix's first `limit` children. The list is empty if the server is etcd. */
  figures: Call<Parent & { start: string; limit: number }, readonly Footprint[]>;
  search: Call<{ pattern: string; start: string }, Page<string>>;
  /** A key's value for display; null if the key does not exist at the revision. */
  value: Call<{ key: string; revision: number; format: Format | "auto"; reveal: boolean }, Value | null>;
  /** The whole value in base64. */
  download: Call<{ key: string; revision: number; reveal: boolean }, string>;
  /** The current value for the editor, and the mod revision that a later `put` must pass. */
  editable: Call<{ key: string; reveal: boolean }, EditableValue>;
  /** Streams the current revision as a partial result, initially and whenever the key or prefix changes. */
  follow: Call<{ key: string; isPrefix: boolean }, number>;
  /** The versions of a key, from a revision back to the key's creation. */
  versions: Call<{ key: string; revision: number }, Versions>;
  /** The latest changes of a key including deletions. This makes the server read its whole history. */
  changes: Call<{ key: string }, Versions>;
  /** The latest revisions that changed keys with the prefix. */
  recent: Call<{ prefix: string }, ChangeList>;
  revisionAt: Call<{ timeMs: number }, number>;
  /** The Unix time in milliseconds of each revision for which the member has a timestamp. */
  times: Call<{ revisions: readonly number[] }, Readonly<Record<number, number>>>;
  undoPreview: Call<UndoTarget, UndoPreview>;
  usage: Call<Parent, Usage>;
  /** The busiest clients, prefixes and keys; null if the server is etcd or a snapshot. */
  top: Call<Empty, Top | null>;
  leases: Call<{ start: string }, Leases>;
  accounts: Call<Empty, Accounts>;
  count: Call<{ key: string; isPrefix: boolean }, { readonly count: number; readonly revision: number }>;
  /** Writes if the key's mod revision is `revision`, where 0 means that it does not exist. Returns the new revision. */
  put: Call<{ key: string; revision: number; text: string; format: EditFormat }, number>;
  /** Deletes unless a key was written after `revision`. Returns the number of deleted keys. */
  delete: Call<{ key: string; isPrefix: boolean; revision: number }, number>;
  /** Applies the undo that was previewed at `previewRevision`. */
  undo: Call<UndoTarget & { previewRevision: number }, UndoResult>;
  /** Only the console of `etcdlike demo` has these two. */
  demo: Call<Empty, DemoState>;
  control: Call<{ name: string; action: DemoAction }, null>;
}

interface Call<Request, Result> {
  readonly request: Readonly<Request>;
  readonly result: Result;
}

type Empty = Record<never, never>;

interface Parent {
  readonly prefix: string;
  /** The character that ends a prefix; "/" by default. */
  readonly separator?: string;
}

export type CallName = keyof Calls;
export type RequestOf<Name extends CallName> = Calls[Name]["request"];
export type ResultOf<Name extends CallName> = Calls[Name]["result"];

/** The body of a response with status 401. */
export interface Unauthorized {
  readonly error: string;
  readonly needs: "token" | "login";
}

export interface About {
  readonly kind: "etcdlike" | "etcd" | "snapshot";
  /** The endpoints, or the snapshot's path. */
  readonly place: string;
  /** The name of the etcd user; empty if authentication is disabled. */
  readonly user: string;
  readonly allowsWrites: boolean;
  readonly hasLogin: boolean;
  readonly isDemo: boolean;
}

export interface Page<Item> {
  readonly items: readonly Item[];
  /** The `start` of the next page; empty on the last page. */
  readonly next: string;
}

export interface Child {
  readonly key: string;
  readonly isPrefix: boolean;
}

export interface Footprint extends Child {
  readonly keyCount: number;
  readonly liveBytes: number;
  readonly historyBytes: number;
}

export interface UsageNode extends Footprint {
  /** The largest children, largest first. Empty for a key, and for a prefix that was not expanded. */
  readonly children: readonly UsageNode[];
}

export interface Usage {
  readonly root: UsageNode;
  readonly largestKeys: readonly Footprint[];
  /** False if the server is etcd, which does not report the size of its key history. */
  readonly hasHistory: boolean;
  /** The prefix quotas, fullest first. A limit of -1 means that there is none. */
  readonly quotas: readonly QuotaUse[];
}

export interface QuotaUse {
  readonly prefix: string;
  readonly liveBytes: number;
  readonly bytesLimit: number;
  readonly keyCount: number;
  readonly keyLimit: number;
}

export interface Traffic {
  readonly readCount: number;
  readonly writeCount: number;
  readonly bytes: number;
}

export interface Top {
  readonly windowMs: number;
  /** The members whose traffic is omitted, because they did not respond or do not collect traffic statistics. */
  readonly missing: readonly { readonly endpoint: string; readonly isSupported: boolean }[];
  /** The number of members that are not among the console's endpoints. Their traffic is left out too. */
  readonly unaskedCount: number;
  readonly clients: readonly (Traffic & { readonly client: string })[];
  readonly prefixes: readonly (Traffic & { readonly prefix: string })[];
  readonly rewrittenKeys: readonly {
    readonly key: string;
    readonly writeCount: number;
    readonly bytes: number;
  }[];
  readonly slowWatchers: readonly { readonly client: string; readonly key: string; readonly lag: number }[];
}

export type Format = "text" | "json" | "yaml" | "hex";

/** "crlf" is text in which each CRLF is shown as LF. "escaped" is text with backslash escapes, as in keys. */
export type EditFormat = "text" | "crlf" | "escaped" | "hex";

export interface EditableValue {
  readonly revision: number;
  readonly text: string;
  readonly format: EditFormat;
}

export interface Version {
  readonly revision: number;
  /** A revision at which this version can be read, even if its mod revision has been compacted. */
  readonly readableAt: number;
  /** The key's etcd version; 0 for a deletion. */
  readonly version: number;
  readonly bytes: number;
}

export interface Versions {
  /** The key's versions, newest first. */
  readonly items: readonly Version[];
  /** The reason why the list ends. With "more", older versions exist before the last item. */
  readonly end: "more" | "created" | "compacted" | "missing";
}

export interface Change {
  readonly revision: number;
  readonly keyCount: number;
  /** The first few changed keys, each with its new version. */
  readonly keys: readonly { readonly key: string; readonly version: number }[];
  readonly deletedCount: number;
}

export interface ChangeList {
  /** The changes, one per revision, newest first. */
  readonly items: readonly Change[];
  readonly end: "more" | "compacted" | "created";
}

export interface Value extends Version {
  readonly createRevision: number;
  /** The lease ID in hexadecimal; empty if the key has no lease. */
  readonly lease: string;
  readonly format: Format;
  readonly formats: readonly Format[];
  /** The value for display. Control characters are escaped, except for the line endings of a "crlf" value. */
  readonly text: string;
  readonly isTruncated: boolean;
  /** A label for a Kubernetes value, such as "v1 Pod"; empty for other values. */
  readonly description: string;
  readonly secret: "none" | "masked" | "revealed";
  readonly editFormat: EditFormat;
}

export interface UndoTarget {
  readonly prefix: string;
  /** Limits the undo to the one key that equals `prefix`. */
  readonly isKey?: boolean;
  readonly revision: number;
}

/** The number of keys that an undo restored, deleted or skipped. */
export interface UndoResult {
  /** The number of keys that were restored, including keys that the undo deleted. */
  readonly done: number;
  readonly deleted: number;
  readonly leftAlone: number;
  /** The error of the last write that the cluster rejected; empty if there is none. */
  readonly rejection: string;
}

/** The console skips the keys that have or had a lease. */
export type UndoAction = "create" | "change" | "delete" | "skip";

export interface UndoPreview {
  readonly previewRevision: number;
  readonly counts: Readonly<Record<UndoAction, number>>;
  /** The first steps of the plan, for display. */
  readonly steps: readonly { readonly action: UndoAction; readonly key: string }[];
}

export interface MemberRow {
  readonly id: string;
  readonly name: string;
  readonly url: string;
  readonly role: "leader" | "follower" | "learner" | "unknown";
  /** The member's status; undefined if the member did not respond, or was not queried. */
  readonly status:
    | {
        readonly version: string;
        readonly hasLeader: boolean;
        /** The ID of the leader that this member knows; empty if it knows none. */
        readonly leader: string;
        readonly term: number;
        /** The number of committed entries that the member has yet to apply. */
        readonly lag: number;
        readonly sizeBytes: number;
        readonly sizeInUseBytes: number;
        /** The member's backend quota; 0 if it is unknown. */
        readonly quotaBytes: number;
        readonly isNearQuota: boolean;
        /** The errors that the member reports, apart from alarms and a missing leader. */
        readonly errors: readonly string[];
      }
    | undefined;
  /** Why the member did not respond; empty otherwise. */
  readonly error: string;
  /** The names of the members that have a peer connection to this member, and of those that report none. */
  readonly reachedBy: readonly string[];
  readonly missedBy: readonly string[];
}

export interface Problem {
  readonly severity: "critical" | "warning";
  readonly text: string;
  /** The name of the alert whose runbook applies; empty if there is none. */
  readonly runbook: string;
}

/** One check of one member. It is "skipped" if it was not possible, as without a permission. */
export interface Check {
  readonly member: string;
  /** A learner has "catchUp" instead of "commit". "revision" is listed only if it has not passed. */
  readonly kind: "read" | "commit" | "catchUp" | "revision";
  readonly result: "passed" | "failed" | "skipped";
  /** Why the check has not passed; empty otherwise. */
  readonly reason: string;
}

/** At the same Raft index, a member's revision is at least `revisionCount` lower than that of the members `ahead`. */
export interface RevisionGap {
  readonly member: string;
  readonly ahead: readonly string[];
  readonly revisionCount: number;
}

export interface MemberHash {
  readonly member: string;
  readonly hash: number;
  readonly revision: number;
  readonly compactRevision: number;
}

export interface HashComparison {
  /** With "incomplete", no difference was found, but some or all of the members could not be compared. */
  readonly outcome: "equal" | "different" | "incomplete" | "failed";
  readonly text: string;
  readonly hashes: readonly MemberHash[];
}

/** One data point of the charts. An unknown value is null. */
export interface Sample {
  readonly timeMs: number;
  readonly readsPerSecond: number | null;
  readonly writesPerSecond: number | null;
  /** The duration of the console's linearizable read on the slowest member. */
  readonly readMs: number | null;
  /** The p99 WAL fsync latency of the slowest member. */
  readonly walSyncMs: number | null;
}

export interface Overview {
  readonly revision: number;
  readonly members: readonly MemberRow[];
  readonly alarms: readonly { readonly member: string; readonly alarm: string }[];
  readonly checks: readonly Check[];
  readonly problems: readonly Problem[];
  readonly samples: readonly Sample[];
  /** Describes each check that was skipped, and why. The web UI reports a healthy cluster only if this is empty. */
  readonly notes: readonly string[];
  /** Remarks that do not affect the verdict, such as why the figures from the metrics are missing. */
  readonly hints: readonly string[];
}

export interface Lease {
  readonly id: string;
  readonly ttlSeconds: number;
  /** The lease's remaining TTL; null in a snapshot. */
  readonly remainingSeconds: number | null;
  readonly keyCount: number;
  /** The first few attached keys. */
  readonly keys: readonly string[];
}

export interface Lock {
  readonly name: string;
  /** The lock holder, followed by the first waiters in queue order. */
  readonly queue: readonly { readonly key: string; readonly lease: string }[];
}

export interface Leases extends Page<Lease> {
  readonly total: number;
  readonly locks: readonly Lock[];
}

export interface Role {
  readonly name: string;
  readonly permissions: readonly {
    readonly access: string;
    readonly scope: "key" | "prefix" | "range" | "from";
    readonly key: string;
    readonly end: string;
  }[];
}

export interface Accounts {
  readonly isEnabled: boolean;
  /** True if the lists contain only the current user and that user's roles. */
  readonly isOwnOnly: boolean;
  readonly isTruncated: boolean;
  readonly users: readonly { readonly name: string; readonly roles: readonly string[] }[];
  readonly roles: readonly Role[];
}

export type DemoAction = "kill" | "pause" | "resume" | "restart";

/** A member's role and term, from a Unix time until its next phase. */
export interface DemoPhase {
  readonly role: "leader" | "follower" | "candidate" | "starting" | "paused" | "stopped";
  readonly term: number;
  readonly startMs: number;
}

export interface DemoMember {
  readonly name: string;
  readonly phases: readonly DemoPhase[];
  readonly commitIndex: number;
  readonly appliedIndex: number;
}

/** The time between two acknowledged writes. `endMs` is null until the second has been acknowledged. */
export interface DemoGap {
  readonly startMs: number;
  readonly endMs: number | null;
}

export interface DemoState {
  readonly nowMs: number;
  readonly writeCount: number;
  readonly members: readonly DemoMember[];
  readonly gaps: readonly DemoGap[];
}
