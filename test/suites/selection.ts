// Selects which of etcd's tests run in the short form, and how. The full form runs every test with every subtest,
// and also checks that the known failures still fail.
import type { SuiteRelease } from "../tools/etcd-tests.ts";

/** The tests that 3.7 added, and those whose expectations depend on the version. */
const specificTo37 = new RegExp(
  [
    "^Test(AuthJWTOnly|AuthStatus|KVGetStream|VerifyHashKVAfter(CompactAnd|CompactOn|TwoCompacts).*|Status)$",
    "^Test(CtlV3GetAuthStatus|CtlV3LeaseKeepAliveDisableFastKeepAlive|EtcdAdvertiseClientUnix|Reproduce19406)$",
    "^Test(TxnRangeConsistency|ClusterVersion|CtlV3Version|CtlV3SnapshotVersion|NoMetricsMissing)$",
  ].join("|"),
);

/** Each of these repeats another test with more members or more streams. */
const repetitions = /^TestTLSClusterOf5UsingV3Discovery_3endpoints$|^TestCurlV3_MaxStreams.*(Medium|Large)$/;

export function isInShortForm(release: SuiteRelease, test: string): boolean {
  return release === "3.7" ? specificTo37.test(test) : !repetitions.test(test);
}

/**
 * Many tests of `common` repeat on five cluster configurations. The short form keeps one member without TLS and three
 * members with peer TLS, and only TestKVPut runs on all five. Returns a pattern for Go's `-test.skip`, which matches
 * level by level.
 */
export function skippedSubtests(test: string): string {
  if (test === "TestKVPut") return "";
  const clusters = "^(PeerAutoTLS|ClientTLS|ClientAutoTLS)$";
  return [1, 2, 3, 4].map((depth) => `${"./".repeat(depth)}${clusters}`).join("|");
}

/**
 * These tests run after the others, one at a time. TestWatchDelay has to finish a step before a timer of the members
 * fires. TestReproduce20340 promotes a learner as soon as it serves, without waiting for the leader to see its progress.
 * TestVerifyHashKV compares all members' hashes as soon as one member has finished a compaction.
 */
export function needsIdleMachine(test: string): boolean {
  return /^Test(WatchDelay|VerifyHashKV|Reproduce20340$)/.test(test);
}

/**
 * These tests give a client 50 to 200 ms for a request, in one case with a login, or a member 1.5 s to stop.
 * TestCtlV3ConsistentMemberList needs a request to succeed in the 100 ms between two restarts. They need little CPU,
 * so they get a higher priority than whatever runs beside them. So does TestVerifyHashKV, because another suite may be
 * running, and a member that is preempted during a compaction pauses for longer before it continues.
 */
export function needsPriority(test: string): boolean {
  return (
    /^Test(HTTP(Health|LivezReadyz)Handler|Failover|GracefulShutdown|VerifyHashKV)/.test(test) ||
    /^TestCtlV3(Lock|Elect|ConsistentMemberList)$/.test(test)
  );
}

const authTests = {
  common: /^Test(Alarm|Auth(?!JWTExpire)|Endpoint|DefragOnline|Role(Add_Error|Delete)|RootRole)/,
  // Two tests that start etcdctl hundreds of times are excluded.
  e2e: /V3Auth(?!CertCNWithWith|FromKeyPerm)|CVE_2021_28235/,
};

/**
 * The argument `short` selects the fast half of `common`, which is mostly about authentication, and the auth tests of
 * `e2e`.
 */
export function isAuthTest(suite: keyof typeof authTests, test: string): boolean {
  return authTests[suite].test(test);
}
