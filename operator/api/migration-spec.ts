// spec.bootstrap.migrateFrom of EtcdLikeCluster: the running etcd cluster that is taken over.

import { destination } from "./artifact.ts";
import { credentialsRef } from "./auth-spec.ts";
import { dnsLabel, nonEmptyName } from "./fields.ts";
import { sourceUrlMax } from "./migration-status.ts";
import { type Infer, list, object, oneOf, optional, string } from "./schema.ts";

export const endpointPattern = "^https?://([A-Za-z0-9][-A-Za-z0-9.]*|\\[[0-9a-fA-F:.]+\\]):[0-9]{1,5}$";

const tls = object(
  {
    mode: oneOf(["Server", "Mutual"], {
      description:
        "Server (the default): the operator only verifies the source's certificates. Mutual: it also " +
        "presents a client certificate.",
      default: "Server",
    }),
    secretName: nonEmptyName(
      "Name of a Secret in the same namespace with the key ca.crt, plus tls.crt and tls.key for mode Mutual.",
    ),
  },
  {
    description:
      "TLS for the operator's connections to the source's client port. Required for https endpoints.",
  },
);

const peerTls = object(
  {
    source: oneOf(["SelfSigned", "Secret"], {
      description:
        "SelfSigned: the source runs with --peer-auto-tls. Secret: the source has its own CA, and the " +
        "new members present the certificate in secretName to it.",
    }),
    secretName: optional(
      nonEmptyName(
        "Name of a Secret in the same namespace with the keys tls.crt, tls.key and ca.crt. The " +
          "certificate must be signed by the source's peer CA, and be valid for *.NAME-peer.NAMESPACE.svc " +
          "with and without the cluster domain.",
      ),
    ),
  },
  {
    description:
      "TLS between the source's members and the new members. Leave it unset if the source's peer URLs " +
      "use http. Immutable once a member has been added.",
    rules: [
      {
        rule: "(self.source == 'Secret') == has(self.secretName)",
        message: "secretName must be set when source is Secret, and only then",
      },
    ],
  },
);

const takeOver = object(
  {
    statefulSet: optional(
      dnsLabel(
        "Name of the source's StatefulSet. The operator scales it down as its members leave. It never " +
          "deletes the StatefulSet or its PVCs.",
      ),
    ),
    services: optional(
      list(dnsLabel("Name of a Service."), {
        description:
          "Names of the source's Services that the operator points to the new members and then owns. " +
          "Each must also be listed in spec.services.aliases.",
        maxItems: 8,
      }),
    ),
  },
  {
    description:
      "Objects in the same namespace that the operator may change once goal is Complete. It changes no " +
      "other object of the source.",
  },
);

export const migrationSpec = object(
  {
    endpoints: list(
      string({
        description: "A client URL, such as http://etcd.apps.svc:2379.",
        maxLength: sourceUrlMax,
        pattern: endpointPattern,
      }),
      {
        description:
          "Client URLs of the source. One is enough if the operator can also reach the client URLs that " +
          "the members advertise.",
        maxItems: 9,
        rules: [{ rule: "size(self) > 0", message: "endpoints must not be empty" }],
      },
    ),
    credentialsSecretRef: optional(
      credentialsRef(
        "Secret in the same namespace with the credentials of a user that has the root role in the " +
          "source. The operator copies them into the Secret NAME-root-copy, and keeps using that copy " +
          "after the migration.",
      ),
    ),
    tls: optional(tls),
    peerTls: optional(peerTls),
    clusterDomain: optional(
      string({
        description:
          "Domain of the Kubernetes cluster, such as cluster.local. Set it if the source runs outside " +
          "Kubernetes, so that the new members' peer URLs are fully qualified. Immutable once a member " +
          "has been added.",
        maxLength: 100,
        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
      }),
    ),
    snapshotTo: destination,
    takeOver: optional(takeOver),
    goal: oneOf(["Check", "Join", "Complete", "Abort"], {
      description:
        "How far the migration goes. Check: a dry run that only reports in status.migration. Join (the " +
        "default): take a snapshot, add the new members and pause. Complete: remove the source's " +
        "members, which cannot be undone. Abort: remove the new members again.",
      default: "Join",
    }),
  },
  {
    description:
      "Takes over a running etcd 3.5, 3.6 or 3.7 cluster (the source) without downtime. New members " +
      "join it, and its members leave after you confirm. A verified snapshot is stored in snapshotTo " +
      "before the first change.",
  },
);

export type MigrationSpec = Infer<typeof migrationSpec>;
