// Renders the desired binding Secrets of a cluster.
import {
  appliedUsersOf,
  type PasswordRef,
  passwordKeyOf,
  passwordRefOf,
  rootPasswordRefOf,
  userNameOf,
} from "../model/accounts.ts";
import {
  type BindingRef,
  certificateKeys,
  clusterBindingNameOf,
  copyNameOf,
  type Entries,
  userBindingNameOf,
  withoutKeys,
} from "../model/bindings.ts";
import { clientPort, clientServiceName } from "../model/names.ts";
import type { User } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import {
  clientSecretNameOf,
  hasTls,
  issuesClientCertificates,
  userSecretNameOf,
} from "../model/tls-names.ts";

export interface DesiredBinding extends BindingRef {
  /** The user whose credentials the Secret holds; undefined for the cluster's own binding. */
  readonly user: User | undefined;
  readonly isCopy: boolean;
  /**
   * The Secret's data. Undefined while the credentials would not work yet, such as a password that is not set in the
   * cluster. The Secret is then left unchanged.
   */
  readonly entries: Entries | undefined;
  /** Set while `entries` is incomplete. The Secret is then updated, but not created. */
  readonly awaited?: AwaitedEntries;
}

/** The entries that are unknown while a TLS Secret is missing, invalid or overwritten. They are left unchanged. */
interface AwaitedEntries {
  readonly secret: string;
  readonly keys: readonly string[];
}

type Content = Pick<DesiredBinding, "entries" | "awaited">;

const unknownContent: Content = { entries: undefined };

const bindingCache = new WeakMap<Observation, readonly DesiredBinding[]>();

/** Returns the cluster's binding first, then those of its users, then the copies. */
export function desiredBindingsOf(observation: Observation): readonly DesiredBinding[] {
  return bindingCache.getOrInsertComputed(observation, render);
}

function render(observation: Observation): readonly DesiredBinding[] {
  const { cluster, users } = observation;
  const { namespace } = cluster.metadata;
  const applied = new Set(appliedUsersOf(cluster, users));
  const originals = [undefined, ...users].map((user) => ({
    namespace,
    name: user === undefined ? clusterBindingNameOf(cluster) : userBindingNameOf(user.metadata),
    user,
    isCopy: false,
    ...(user === undefined || applied.has(user) ? contentOf(observation, user) : unknownContent),
  }));
  const copies = (cluster.spec.binding?.deliverTo ?? []).flatMap((delivery) => {
    const original = originals.find(({ user }) => user?.metadata.name === delivery.user);
    if (original === undefined || delivery.namespace === namespace) return [];
    return [
      { ...original, namespace: delivery.namespace, name: copyNameOf(cluster, original.name), isCopy: true },
    ];
  });
  return [...originals, ...copies];
}

function contentOf(observation: Observation, user: User | undefined): Content {
  const { cluster } = observation;
  // While TLS is being enabled, clients keep using plaintext until all members serve TLS.
  const isTls =
    hasTls(cluster, "client") && !observation.pods.some(({ isPlaintext }) => isPlaintext === true);
  const tls = hasTls(cluster, "client") ? tlsContentOf(observation, user) : { entries: {} };
  const login = loginEntriesOf(observation, user) ?? publishedLoginOf(observation, user);
  if (login === undefined) return unknownContent;
  const host = `${clientServiceName(cluster)}.${cluster.metadata.namespace}.svc`;
  const uri = `${isTls ? "https" : "http"}://${host}:${clientPort}`;
  const entries = {
    type: "etcd",
    provider: "etcdlike",
    host,
    port: String(clientPort),
    uri,
    endpoints: uri,
    ...tls.entries,
    ...login,
  };
  return tls.awaited === undefined
    ? { entries }
    : { ...tls, entries: withoutKeys(entries, tls.awaited.keys) };
}

/** With TLS source Secret, tls.key is the members' private key, so it is never put into a binding. */
function tlsContentOf(observation: Observation, user: User | undefined): Content {
  const { cluster, bindings } = observation;
  const isIssued = issuesClientCertificates(cluster);
  const hasOwn = isIssued && user?.spec.authentication === "Certificate";
  const secret = hasOwn ? userSecretNameOf(user) : clientSecretNameOf(cluster);
  const files = bindings?.certificates.get(secret);
  const ca = files?.["ca.crt"] ?? trustedCasOf(observation);
  if (ca !== undefined && !isIssued) return { entries: { "ca.crt": ca } };
  if (ca !== undefined && files !== undefined) {
    const { "tls.crt": certificate = "", "tls.key": key = "" } = files;
    const pair = { "tls.crt": certificate, "tls.key": key, certificates: certificate, "private-key": key };
    return { entries: { "ca.crt": ca, ...pair } };
  }
  const keys = [
    ...(ca === undefined ? ["ca.crt"] : []),
    ...(isIssued ? certificateKeys : []),
    // A user that changes from a password to a certificate gets its new credentials in one write.
    ...(hasOwn ? ["username", "password"] : []),
  ];
  return { entries: ca === undefined ? {} : { "ca.crt": ca }, awaited: { secret, keys } };
}

/** The first ca.crt comes only from the client Secret, because own-secrets.ts takes it as proof that the operator wrote that. */
function trustedCasOf(observation: Observation): string | undefined {
  const isPublished = publishedEntriesOf(observation, undefined)?.["ca.crt"] !== undefined;
  return isPublished ? observation.bindings?.caPem : undefined;
}

function loginEntriesOf(observation: Observation, user: User | undefined): Entries | undefined {
  const { cluster } = observation;
  if (user === undefined) {
    return cluster.spec.auth?.enabled === true
      ? passwordEntriesOf(observation, rootPasswordRefOf(cluster))
      : {};
  }
  const ref = passwordRefOf(user);
  return ref === undefined ? { username: userNameOf(user) } : passwordEntriesOf(observation, ref);
}

/** While its password is unknown, a binding keeps the one that it has, if any, so that its certificates are still renewed. */
function publishedLoginOf(observation: Observation, user: User | undefined): Entries | undefined {
  const published = publishedEntriesOf(observation, user);
  if (published === undefined) return undefined;
  const { username, password } = published;
  return username === undefined || password === undefined ? {} : { username, password };
}

function publishedEntriesOf({ cluster, bindings }: Observation, user: User | undefined): Entries | undefined {
  const name = user === undefined ? clusterBindingNameOf(cluster) : userBindingNameOf(user.metadata);
  const own = bindings?.existing.find(
    (one) => one.name === name && one.namespace === cluster.metadata.namespace,
  );
  return own?.entries;
}

/** A password is published only after it has been set in the cluster. */
function passwordEntriesOf({ cluster, passwords }: Observation, ref: PasswordRef): Entries | undefined {
  const fact = passwords.get(passwordKeyOf(ref));
  const recorded = cluster.status?.accounts?.users.find(({ name }) => name === ref.user);
  if (fact === undefined || fact.problem !== undefined || recorded?.password !== fact.version)
    return undefined;
  return { username: ref.user, password: fact.password };
}
