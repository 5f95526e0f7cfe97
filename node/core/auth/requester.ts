// The user that sent a request, as recorded in the header of a Raft log entry.

export interface Requester {
  /** Empty for an unauthenticated client, and for requests that members propose themselves. */
  readonly username: string;
  /** The auth revision at which the client authenticated, or zero for an unauthenticated client. */
  readonly authRevision: number;
}

export const anonymous: Requester = { username: "", authRevision: 0 };

/** The name of both the superuser and the role that grants all permissions. */
export const root = "root";
