// Declares status.certificates, which describes the certificates of a cluster.
import { dateTime, type Infer, integer, list, object, oneOf, optional, string } from "./schema.ts";

/** A rotation needs two CAs. The limit is only reached if one CA after another is lost. */
export const trustedCasMax = 8;
export const formerCasMax = 16;

const fingerprints = (description: string, maxItems: number) =>
  list(string({ description: "SHA-256 fingerprint of a CA certificate.", maxLength: 64 }), {
    description,
    maxItems,
  });

const trustRecord = object(
  {
    revision: integer({
      description: "Counts the changes of this record, to identify its newest copy.",
      minimum: 1,
    }),
    trusted: fingerprints("CAs that the members trust.", trustedCasMax),
    pending: fingerprints("Trusted CAs that clients may not have loaded yet.", trustedCasMax),
    unconfirmed: fingerprints(
      "Trusted CAs that were in use before the operator kept this record, and that it may not have created.",
      trustedCasMax,
    ),
    former: fingerprints(
      "CAs that are being retired or were trusted earlier. A backup of their Secret can be restored.",
      formerCasMax,
    ),
  },
  { description: "Record of the CAs that the operator has created or that you have named, for source Auto." },
);

export type TrustRecord = Infer<typeof trustRecord>;

const certificateStatus = object(
  {
    plane: oneOf(["Peer", "Client"], {
      description:
        "Traffic that the certificates protect: Peer (between members) or Client (between clients and members).",
    }),
    source: oneOf(["Auto", "Secret"], {
      description: "Source of the certificates: the operator (Auto) or a Secret that you provide (Secret).",
    }),
    expiresAt: optional(dateTime("Earliest expiry time of the certificates.")),
    authorityExpiresAt: optional(dateTime("Expiry time of the CA, for source Auto.")),
    authorityPhase: optional(
      oneOf(["Steady", "Introducing", "Retiring"], {
        description:
          "Phase of the CA rotation. Steady: no rotation is in progress. Introducing: the new CA is " +
          "being distributed and does not sign yet. Retiring: the new CA signs, and the old one is still " +
          "trusted.",
      }),
    ),
    phaseSince: optional(dateTime("Time when the current phase started, during a CA rotation.")),
    trust: optional(trustRecord),
    message: optional(
      string({
        description: "The current problem with the certificates, or what the CA rotation is waiting for.",
        maxLength: 1024,
      }),
    ),
  },
  { description: "Status of the peer or the client certificates." },
);

export type CertificateStatus = Infer<typeof certificateStatus>;

export const certificatesStatus = list(certificateStatus, {
  description: "Status of the certificates in use, with one entry each for peer and client TLS.",
  maxItems: 2,
  keys: ["plane"],
});
