// The failures that no retry fixes while an etcd member is archived from its WAL.

/** The WAL is not that of the member at the endpoint. The archiver exits, because a restart renews a container's mount. */
export class WrongWalError extends Error {}

/** The member has written something that this release cannot replay. The archiver stops, and raises an alert. */
export class UnknownEntryError extends Error {
  constructor(what: string) {
    super(`archiving has stopped, because it needs a newer version of etcdlike: ${what}`);
  }
}
