// Artifacts are snapshot files that are kept in an object store or on a mounted volume. This folder takes snapshots
// from a member, stores them, fetches them again, and proves that they can be restored. The operator runs it in Jobs,
// and people can run it by hand. It knows nothing of Kubernetes. Tested here on files, and in test/e2e/artifact on a
// real S3 server and real members.

/** The place where one artifact is kept. */
export type ArtifactLocation =
  | { readonly kind: "s3"; readonly bucket: string; readonly key: string; readonly server: S3Server }
  | { readonly kind: "file"; readonly path: string };

/** A server that speaks S3. Credentials come from the places in which AWS' libraries look, such as the environment. */
export interface S3Server {
  /** The URL of the server; undefined for AWS itself. */
  readonly endpoint: string | undefined;
  readonly region: string;
  /** True when the bucket is part of the URL's path, instead of the host name. */
  readonly isPathStyle: boolean;
  /** The server-side encryption that every write requests. Without it, the bucket's default applies. */
  readonly sse?: "AES256" | "aws:kms" | undefined;
  readonly sseKmsKeyId?: string | undefined;
}

/** Parses `s3://BUCKET/KEY` or a path. Throws an Error that says what is wrong. */
export function parseLocation(text: string, server: S3Server): ArtifactLocation {
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[1];
  if (scheme === undefined) {
    if (text === "")
      throw new Error("the location of the snapshot is empty: expected s3://BUCKET/KEY or a path");
    return { kind: "file", path: text };
  }
  const match = /^s3:\/\/([^/]+)\/(.+)$/.exec(text);
  if (match === null) throw new Error(`invalid location "${text}": expected s3://BUCKET/KEY or a path`);
  const [, bucket, key] = match as unknown as [string, string, string];
  return { kind: "s3", bucket, key, server };
}

/** Parses `s3://BUCKET`, `s3://BUCKET/PREFIX` or a path. A file's name can be appended to the result. Throws an Error. */
export function parseFolder(text: string, server: S3Server): ArtifactLocation {
  const bucket = /^s3:\/\/([^/]+)\/?$/.exec(text)?.[1];
  if (bucket !== undefined) return { kind: "s3", bucket, key: "", server };
  return parseLocation(text === "" || text.endsWith("/") ? text : `${text}/`, server);
}

/** Splits the location of a file into its folder, in the form of `parseFolder`, and its name. */
export function splitLocation(location: ArtifactLocation): readonly [folder: ArtifactLocation, name: string] {
  const whole = location.kind === "s3" ? location.key : location.path;
  const at = whole.lastIndexOf("/") + 1;
  const folder = whole.slice(0, at);
  return [
    location.kind === "s3" ? { ...location, key: folder } : { kind: "file", path: folder || "./" },
    whole.slice(at),
  ];
}

/** Returns the location of a file in a folder that `parseFolder` returned. */
export function locationIn(folder: ArtifactLocation, name: string): ArtifactLocation {
  return folder.kind === "s3"
    ? { ...folder, key: folder.key + name }
    : { ...folder, path: folder.path + name };
}

export function uriOf(location: ArtifactLocation): string {
  return location.kind === "s3" ? `s3://${location.bucket}/${location.key}` : `file://${location.path}`;
}
