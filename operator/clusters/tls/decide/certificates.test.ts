// Table tests of the certificate decisions: the existing Secrets and their content, and the next step.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type CaPhase, type SecretFact, shortHashOf } from "../../../model/certificates.ts";
import { memberHostsOf } from "../../../model/tls-names.ts";
import { decide } from "../../decide/decide.ts";
import { nowMs, observationOf, type Situation, tlsOf } from "../../decide/testing/situation.ts";

const dayMs = 86_400_000;
const minuteMs = 60_000;

/** The default situation is one member with peer TLS only. */
const base: Situation = { replicas: 1, spec: { replicas: 1, tls: tlsOf("Mutual", "None") } };
const withClients = (more: object = {}): Situation => ({
  replicas: 1,
  spec: { replicas: 1, tls: tlsOf("Mutual", "Mutual", more) },
});

interface Given {
  readonly daysLeft?: number;
  readonly signer?: string;
  readonly trusted?: readonly string[];
  readonly writtenAgoMs?: number;
  readonly phase?: CaPhase;
  readonly request?: string;
  readonly hosts?: string;
  readonly problem?: string;
}

function secret(name: string, given: Given): SecretFact {
  const { daysLeft = 80, signer = "one", trusted = ["one"], writtenAgoMs = dayMs, problem } = given;
  const { phase, request, hosts } = given;
  const annotationSet = {
    writtenAtMs: nowMs - writtenAgoMs,
    ...(phase === undefined ? {} : { phase }),
    ...(request === undefined ? {} : { request: shortHashOf(request) }),
    ...(hosts === undefined ? {} : { hosts }),
  };
  if (problem !== undefined) return { name, resourceVersion: "7", problem, cas: [], annotationSet };
  const certificate = {
    fingerprint: signer,
    notBeforeMs: nowMs - 90 * dayMs,
    notAfterMs: nowMs + daysLeft * dayMs,
  };
  const cas = trusted.map((fingerprint) => ({ fingerprint, subject: "", pem: fingerprint }));
  const isIntroducing = phase === "Introducing" && trusted.at(-1) !== signer && trusted[0] === "one";
  const next = isIntroducing ? { next: { fingerprint: "two" } } : {};
  return { name, resourceVersion: "7", certificate, cas, signer, ...next, annotationSet };
}

function caSecret(plane: "peer" | "client", given: Given = {}): SecretFact {
  return secret(`c-${plane}-ca`, { daysLeft: 3_000, phase: "Steady", ...given });
}

function leaf(plane: "peer" | "client", given: Given = {}): SecretFact {
  const { cluster } = observationOf(base);
  return secret(`c-0-${plane}-tls`, {
    hosts: shortHashOf(memberHostsOf(cluster, plane, "c-0").join()),
    ...given,
  });
}

const forOperator = (given: Given = {}) => secret("c-operator-tls", { hosts: shortHashOf(""), ...given });
const forClients = (given: Given = {}) => secret("c-client-tls", { hosts: shortHashOf(""), ...given });

function next(situation: Situation, ...secrets: readonly SecretFact[]): string {
  const { step } = decide(observationOf({ ...situation, secrets }));
  if (step.kind === "Wait") return `Wait ${step.reason}`;
  if (step.kind !== "Act") return step.kind;
  const { action } = step;
  switch (action.kind) {
    case "CreateAuthority":
      return `${action.kind} ${action.plane}`;
    case "RotateAuthority":
      return `${action.kind} ${action.plane} ${action.to}`;
    case "IssueCertificate":
      return `${action.kind} ${action.name}${action.resourceVersion === undefined ? "" : " again"}`;
    case "UpdateTrust":
      return `${action.kind} ${action.name}`;
    default:
      return action.kind;
  }
}

function conditionOf(type: string, situation: Situation, ...secrets: readonly SecretFact[]): string {
  const { status } = decide(observationOf({ ...situation, secrets }));
  const found = status.conditions?.find((one) => one.type === type);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

test("creates the CA first, and then every leaf certificate", () => {
  assert.equal(next(base), "CreateAuthority peer");
  assert.equal(next(base, caSecret("peer")), "IssueCertificate c-0-peer-tls");
  assert.equal(next(base, caSecret("peer"), leaf("peer")), "Idle");
  const peers = [caSecret("peer"), leaf("peer")];
  assert.equal(next(withClients(), ...peers), "CreateAuthority client");
  const started = [...peers, caSecret("client")];
  assert.equal(next(withClients(), ...started), "IssueCertificate c-operator-tls");
  assert.equal(next(withClients(), ...started, forOperator()), "IssueCertificate c-client-tls");
  assert.equal(
    next(withClients(), ...started, forOperator(), forClients()),
    "IssueCertificate c-0-client-tls",
  );
  assert.equal(next(withClients(), ...started, forOperator(), forClients(), leaf("client")), "Idle");
});

test("creates no Pod while its certificate is missing or unusable", () => {
  const missing = { ...base, withoutPod: ["c-0"], hasQuorum: false };
  assert.equal(next(missing, caSecret("peer"), leaf("peer")), "CreatePod");
  const broken = leaf("peer", { problem: "tls.key is missing" });
  assert.equal(next(missing, caSecret("peer"), broken), "Wait CertificateProblem");
});

test("renews a certificate before it expires, and when its hosts change", () => {
  const peerCa = caSecret("peer");
  assert.equal(next(base, peerCa, leaf("peer", { daysLeft: 31 })), "Idle");
  assert.equal(next(base, peerCa, leaf("peer", { daysLeft: 30 })), "IssueCertificate c-0-peer-tls again");
  assert.equal(next(base, peerCa, leaf("peer", { daysLeft: -1 })), "IssueCertificate c-0-peer-tls again");
  // Renewal gains nothing while the CA expires first.
  assert.equal(
    next(
      base,
      caSecret("peer", { daysLeft: 20, phase: "Introducing", trusted: ["one", "two"], writtenAgoMs: 0 }),
      leaf("peer", { daysLeft: 20, trusted: ["one", "two"] }),
    ),
    "Idle",
  );
  const hosts = withClients({ hosts: ["etcd.example.com"] });
  const all = [peerCa, leaf("peer"), caSecret("client"), forOperator(), forClients()];
  assert.equal(next(hosts, ...all, leaf("client")), "IssueCertificate c-0-client-tls again");
});

test("performs a requested certificate rotation once", () => {
  const asked = { ...base, annotations: { "etcdlike.io/rotate-certificates": "1" } };
  assert.equal(next(asked, caSecret("peer"), leaf("peer")), "IssueCertificate c-0-peer-tls again");
  assert.equal(next(asked, caSecret("peer"), leaf("peer", { request: "1" })), "Idle");
  const again = { ...base, annotations: { "etcdlike.io/rotate-certificates": "2" } };
  assert.equal(
    next(again, caSecret("peer"), leaf("peer", { request: "1" })),
    "IssueCertificate c-0-peer-tls again",
  );
});

test("a CA rotation distributes the new CA before it signs certificates, and trusts the old CA until all are reissued", () => {
  const asked = { ...base, annotations: { "etcdlike.io/rotate-authorities": "1" } };
  const ca = (phase: CaPhase, given: Given = {}) =>
    caSecret("peer", { phase, request: "1", trusted: ["one", "two"], ...given });
  assert.equal(next(asked, caSecret("peer"), leaf("peer")), "RotateAuthority peer Introducing");
  assert.equal(next(asked, ca("Introducing"), leaf("peer")), "UpdateTrust c-0-peer-tls");
  const knows = (given: Given) => leaf("peer", { trusted: ["one", "two"], ...given });
  assert.equal(next(asked, ca("Introducing"), knows({ writtenAgoMs: 4 * minuteMs })), "Idle");
  assert.equal(
    next(asked, ca("Introducing"), knows({ writtenAgoMs: 5 * minuteMs })),
    "RotateAuthority peer Retiring",
  );
  const signing = ca("Retiring", { signer: "two" });
  assert.equal(next(asked, signing, knows({})), "IssueCertificate c-0-peer-tls again");
  assert.equal(next(asked, signing, knows({ signer: "two", writtenAgoMs: 4 * minuteMs })), "Idle");
  assert.equal(
    next(asked, signing, knows({ signer: "two", writtenAgoMs: 5 * minuteMs })),
    "RotateAuthority peer Steady",
  );
  const steady = caSecret("peer", { signer: "two", trusted: ["two"], request: "1" });
  const retired = { ...asked, trust: { trusted: ["one", "two"] } };
  assert.equal(next(retired, steady, knows({ signer: "two" })), "UpdateTrust c-0-peer-tls");
  assert.equal(next(asked, steady, leaf("peer", { signer: "two", trusted: ["two"] })), "Idle");
});

test("a client CA rotation waits caOverlapSeconds both before and after the new CA starts signing", () => {
  const trusted = ["one", "two"];
  const others = [caSecret("peer"), leaf("peer")];
  for (const [phase, signer, to] of [
    ["Introducing", "one", "Retiring"],
    ["Retiring", "two", "Steady"],
  ] as const) {
    const all = (writtenAgoMs: number) => [
      ...others,
      caSecret("client", { phase, signer, trusted, writtenAgoMs }),
      ...[
        forOperator({ signer, trusted }),
        forClients({ signer, trusted }),
        leaf("client", { signer, trusted }),
      ],
    ];
    assert.equal(next(withClients(), ...all(7 * dayMs - 1)), "Idle");
    assert.equal(next(withClients(), ...all(7 * dayMs)), `RotateAuthority client ${to}`);
  }
});

test("rotates a CA while its remaining lifetime still exceeds that of a new leaf certificate", () => {
  const [early, late] = [caSecret("peer", { daysLeft: 91 }), caSecret("peer", { daysLeft: 90 })];
  assert.equal(next(base, early, leaf("peer")), "Idle");
  assert.equal(next(base, late, leaf("peer")), "RotateAuthority peer Introducing");
});

test("a broken Secret is reported, and pauses a CA rotation", () => {
  const broken = leaf("peer", { problem: "tls.crt is missing" });
  assert.equal(next(base, caSecret("peer"), broken), "Idle");
  const ca = caSecret("peer", { phase: "Introducing", trusted: ["one", "two"] });
  assert.equal(next(base, ca, broken), "Idle");
  assert.match(
    conditionOf("CertificatesReady", base, ca, broken),
    /^False Problem: Secret c-0-peer-tls: tls.crt is missing$/,
  );
  assert.match(conditionOf("Degraded", base, ca, broken), /^True CertificateProblem/);
});

test("takes no trust from a certificate Secret, however new it is", () => {
  const recorded = { ...base, trust: { trusted: ["one"] } };
  const foreign = leaf("peer", { signer: "other", trusted: ["other"], writtenAgoMs: 0 });
  assert.equal(next(recorded, caSecret("peer"), foreign), "IssueCertificate c-0-peer-tls again");
  const appended = leaf("peer", { trusted: ["one", "other"], writtenAgoMs: 0 });
  assert.equal(next(recorded, caSecret("peer"), appended), "UpdateTrust c-0-peer-tls");
  assert.equal(
    next(recorded, caSecret("peer", { trusted: ["one", "other"] }), appended),
    "UpdateTrust c-peer-ca",
  );
  assert.equal(next(recorded, foreign), "Idle");
  assert.match(
    conditionOf("CertificatesReady", recorded, foreign),
    /^False TrustUnknown: .*distrusted-cas.*: other/,
  );
});

test("replaces a CA that is missing, invalid or older than the one in use", () => {
  const broken = caSecret("peer", { problem: "tls.key does not match tls.crt" });
  const restored = caSecret("peer", { signer: "zero", trusted: ["zero"], writtenAgoMs: 2 * dayMs });
  const recorded = { ...base, trust: { trusted: ["one"], former: ["zero"] } };
  for (const [cas, problem] of [
    [[], /Secret c-peer-ca is missing/],
    [[broken], /Secret c-peer-ca is invalid \(tls.key does not match/],
    [[restored], /Secret c-peer-ca does not hold the CA that is in use/],
    [
      [caSecret("peer", { signer: "other", trusted: ["other", "one"] })],
      /holds the CA other, which is not trusted/,
    ],
  ] as const) {
    assert.equal(next(recorded, ...cas, leaf("peer")), "CreateAuthority peer");
    assert.match(conditionOf("CertificatesReady", recorded, ...cas, leaf("peer")), problem);
  }
  const old = leaf("peer", { signer: "zero", trusted: ["zero"], writtenAgoMs: 2 * dayMs });
  assert.equal(next(recorded, caSecret("peer"), old), "IssueCertificate c-0-peer-tls again");
});

test("the replacement of a lost client CA renews nothing, and stops waiting for clients before a certificate expires", () => {
  const trusted = ["two", "one"];
  const ca = caSecret("client", { phase: "Introducing", signer: "two", trusted });
  const replacing = { ...withClients(), trust: { pending: ["two"] } };
  const all = [caSecret("peer"), leaf("peer"), ca, forOperator({ trusted }), forClients({ trusted })];
  assert.equal(next(replacing, ...all, leaf("client", { trusted, daysLeft: 1 })), "Idle");
  assert.equal(
    next(replacing, ...all, leaf("client", { trusted, daysLeft: 1 / 24 })),
    "RotateAuthority client Retiring",
  );
});

test("uses a user-provided Secret unchanged, and reports it when it is missing or expiring", () => {
  const tls = {
    ...tlsOf("None", "None"),
    client: { mode: "Mutual", source: "Secret", secretName: "given" },
  };
  const situation: Situation = { replicas: 1, spec: { replicas: 1, tls } };
  const given = (daysLeft: number) => secret("given", { daysLeft, hosts: "", trusted: ["theirs"] });
  assert.equal(next(situation, given(80)), "Idle");
  assert.match(conditionOf("CertificatesReady", situation, given(80)), /^True Valid/);
  assert.match(conditionOf("CertificatesReady", situation), /Secret given does not exist/);
  assert.match(
    conditionOf("CertificatesReady", situation, given(2)),
    /expires at .* and has not been renewed/,
  );
  assert.match(conditionOf("CertificatesReady", situation, given(-1)), /the certificate expired at/);
  assert.equal(next({ ...situation, outdated: ["c-0"] }), "Wait CertificateProblem");
});

test("the status shows the earliest expiry and the phase of a CA rotation", () => {
  const ca = caSecret("peer", { phase: "Introducing", trusted: ["one", "two"], writtenAgoMs: minuteMs });
  const { status } = decide(
    observationOf({ ...base, secrets: [ca, leaf("peer", { trusted: ["one", "two"], writtenAgoMs: 0 })] }),
  );
  assert.deepEqual(status.certificates, [
    {
      plane: "Peer",
      source: "Auto",
      expiresAt: "2026-03-22T12:00:00Z",
      authorityExpiresAt: "2034-03-20T12:00:00Z",
      authorityPhase: "Introducing",
      phaseSince: "2026-01-01T11:59:00Z",
      trust: { revision: 1, trusted: ["one", "two"], pending: [], unconfirmed: [], former: [] },
      message: "this phase of the CA rotation lasts until at least 2026-01-01T12:05:00Z",
    },
  ]);
  assert.equal(status.conditions?.find((one) => one.type === "Ready")?.status, "True");
  const plain: Situation = { replicas: 1, spec: { replicas: 1 } };
  const withoutTls = decide(observationOf(plain)).status;
  assert.equal(withoutTls.certificates, undefined);
  assert.ok(!withoutTls.conditions?.some((one) => one.type === "CertificatesReady"));
});

test("changes nothing if the scheme of the members' peer URLs does not match the TLS mode in the spec", () => {
  const { step } = decide({
    ...observationOf({ ...base, secrets: [caSecret("peer"), leaf("peer")] }),
    memberList: {
      clusterId: "c1",
      members: [{ id: "a0", name: "c-0", peerUrl: "http://c-0.c-peer.default.svc:2380", isLearner: false }],
      alarms: [],
    },
  });
  assert.equal(step.kind === "Wait" && step.reason, "NotSafe");
});
