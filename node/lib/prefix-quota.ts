// A storage limit for the keys with a prefix, as the configuration declares it and the store counts it.

export interface PrefixQuota {
  readonly prefix: Uint8Array;
  /** Makes the quota a pattern: it applies to each `prefix + NAME + suffix`, where NAME has no slash. It starts with a slash. */
  readonly suffix: Uint8Array | undefined;
  /** Infinity if there is no limit. */
  readonly bytesMax: number;
  readonly keysMax: number;
}
