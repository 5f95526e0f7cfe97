// spec.tls of EtcdLikeCluster. Settings that a rolling update cannot change are immutable.
import { boolean, integer, list, object, oneOf, optional, string } from "./schema.ts";

const daySeconds = 24 * 3_600;

const secretName = optional(
  string({
    description:
      "Name of a Secret in the same namespace with the keys tls.crt, tls.key and ca.crt, as " +
      "cert-manager writes them. All members use it. Required when source is Secret, and not allowed " +
      "otherwise.",
    maxLength: 253,
    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
  }),
);

const source = oneOf(["Auto", "Secret"], {
  description:
    "Source of the certificates. Auto (the default): the operator creates a CA, and issues and " +
    "renews the certificates. Secret: you provide them in the Secret named by secretName.",
  default: "Auto",
});

const sourceRules = [
  {
    rule: "(self.source == 'Secret') == has(self.secretName)",
    message: "secretName must be set when source is Secret, and only then",
  },
  {
    rule: "self.mode != 'None' || self.source == 'Auto'",
    message: "source must be unset or Auto when mode is None, because no certificates are used",
  },
];

const peer = object(
  {
    mode: oneOf(["Mutual", "None"], {
      description:
        "Mutual (the default): members authenticate each other with mutual TLS (mTLS). None: peer " +
        "traffic is not encrypted.",
      default: "Mutual",
    }),
    source,
    secretName,
  },
  {
    description: "TLS for peer traffic between members. Immutable.",
    // This default lists its fields, because the API server validates it against the rules before it applies the
    // defaults of the individual fields.
    default: { mode: "Mutual", source: "Auto" },
    rules: [
      ...sourceRules,
      {
        // The scheme of a peer URL is part of a member's identity, and members cannot switch to another CA one at a time.
        rule: "self == oldSelf",
        message:
          "tls.peer cannot change once the cluster exists; to use new certificates from the same CA, " +
          "update the existing Secret",
      },
    ],
  },
);

const client = object(
  {
    mode: oneOf(["None", "Server", "Mutual"], {
      description:
        "None (the default): client traffic is not encrypted. Server: members serve TLS, and clients " +
        "verify their certificates. Mutual: members also require client certificates (mTLS). Changing " +
        "it triggers a rolling update. Once members serve TLS, it cannot be set back to None.",
      default: "None",
    }),
    source,
    secretName,
    allowPlaintext: optional(
      boolean({
        description:
          "If true, members also accept clients without TLS on the same port. Set it while you migrate " +
          "the clients of a running cluster to TLS. Defaults to false. Changing it triggers a rolling " +
          "update.",
      }),
    ),
    caKeyAlgorithm: optional(
      oneOf(["ECDSA", "RSA"], {
        description:
          "The key of the client CA that the operator creates: ECDSA P-256 (the default), or RSA with 3072 " +
          "bits. A change takes effect at the next CA rotation.",
      }),
    ),
    hosts: optional(
      list(
        string({
          description: "A DNS name, which may start with the wildcard *., or an IP address.",
          maxLength: 253,
          pattern: "^(\\*\\.)?[A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?$|^[0-9a-fA-F:]*:[0-9a-fA-F:.]*$",
        }),
        {
          description:
            "Additional DNS names and IP addresses (subject alternative names) for the members' " +
            "certificates, such as those of a load balancer. Requires source Auto and mode Server or " +
            "Mutual. Changing it reissues the certificates.",
          maxItems: 32,
        },
      ),
    ),
  },
  {
    description:
      "TLS for traffic between clients and members. Once members serve TLS, source and secretName " +
      "are immutable.",
    default: { mode: "None", source: "Auto" },
    rules: [
      ...sourceRules,
      {
        rule: "!has(self.hosts) || (self.mode != 'None' && self.source == 'Auto')",
        message:
          "hosts requires mode Server or Mutual and source Auto, because it applies to certificates that " +
          "the operator issues",
      },
    ],
  },
);

const rotation = object(
  {
    renewBeforeSeconds: integer({
      description:
        "Time before expiry at which a certificate is renewed, in seconds. Certificates are valid for " +
        "90 days, and renewal does not restart members. Defaults to 2592000 (30 days).",
      minimum: 3_600,
      maximum: 80 * daySeconds,
      default: 30 * daySeconds,
    }),
    caOverlapSeconds: integer({
      description:
        "Duration of each of the two phases of a client CA rotation, in seconds. In the first, clients " +
        "must load the new ca.crt before the new CA starts signing. In the second, they must load " +
        "their new certificate before the old CA is no longer trusted. Defaults to 604800 (7 days).",
      // Kubelets need time to update a mounted Secret. A shorter overlap would disconnect members.
      minimum: 300,
      maximum: 365 * daySeconds,
      default: 7 * daySeconds,
    }),
  },
  { description: "Renewal of certificates and rotation of CAs, for source Auto.", default: {} },
);

export const tlsSpec = object(
  { peer, client, rotation },
  {
    description:
      "TLS for peer and client traffic. By default, peer traffic uses mutual TLS and client traffic " +
      "is not encrypted.",
    default: {},
  },
);
