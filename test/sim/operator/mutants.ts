// Bugs that the simulator has to find. Each replaces a string in a source file of the operator at load time.
import type { Edit, Mutant } from "../seeded/runs.ts";
import { backupMutants, backupSeedStep } from "./backup-mutants.ts";
import { themes } from "./themes.ts";
import { tlsMutants } from "./tls-mutants.ts";

export const sourceDir = "operator";

const edit = (file: string, from: string, to: string): Edit => ({
  file: `clusters/${file}.ts`,
  from,
  to,
});

const removesFirst = edit(
  "members/decide/replacing",
  "old === undefined || mayServe(old)) return step;",
  "old === undefined) return step;",
);
const handsOverToNoLeaver = edit(
  "members/decide/leaving",
  ".filter((one) => hasGoodData(view, one))",
  ".filter((one) => !mustLeave(one))",
);

const clusterMutants: readonly Mutant[] = [
  {
    name: "a failed member keeps the place that its successor needs",
    breaks: "rule 2",
    ...edit("members/decide/replacing", "return isBlocking ?", "return false ?"),
  },
  {
    name: "a replacement after a deletion of all PVCs deadlocks, and deletes the learner's PVC",
    breaks: "rule 1: volume",
    ...edit("members/decide/joining", "hasLastingCopy(view, left) ?", "true ?"),
    more: [removesFirst, handsOverToNoLeaver],
  },
  {
    name: "a member whose PVC is being deleted counts as AllHealthy",
    breaks: "rule 3",
    ...edit("status/decide/conditions", "if (losing.length > 0)", "if (false)"),
  },
  {
    name: "a leader hands over to no member that was deleted too",
    breaks: "rule 2",
    ...handsOverToNoLeaver,
    more: [removesFirst],
  },
  {
    name: "members that the operator cannot reach have lost their quorum",
    breaks: "rule 3",
    ...edit("base/outage", "if (cutOff.length > 0)", "if (false)"),
  },
  {
    name: "a corrected spec does not reach a running Pod without a quorum",
    breaks: "rule 2",
    ...edit(
      "members/decide/updating",
      "if (pod?.isIdle === true && probe?.isParticipating !== true) return true;",
      "if (pod?.isIdle || !hasQuorum) return pod.isIdle;",
    ),
  },
  {
    name: "a hibernation counts towards the replacement of a member that is late",
    breaks: "rule 4: c-",
    ...edit(
      "base/outage",
      "const outageMs =",
      'if (cluster.status?.stage === "Restarting") return cluster; const outageMs =',
    ),
  },
  { name: "a healthy member is removed before its successor votes", breaks: "rule 1", ...removesFirst },
  {
    name: "a Pod is deleted although it keeps the last copy of the data",
    breaks: "rule 1",
    ...edit("base/outage", " && !viewOf(observation).members.some(isLosingVolume)", ""),
  },
  {
    name: "replacements that a user asks for count against the rate limit",
    breaks: "rule 4: the rate limit",
    ...edit("status/decide/status", " && !isRequested(old) && hasFailed", ""),
  },
  {
    name: "a rolling update causes Warnings",
    breaks: "rule 4: Warning",
    ...edit("status/decide/conditions", '(isNamed && type === "Update")', "false"),
  },
  {
    name: "a member is added again and again",
    breaks: "rule 4: the operator keeps writing",
    ...edit("members/decide/giving-up", ">= failuresMax.late", ">= Infinity"),
  },
];

/** Each of these acts on a guess, or says something that is not true. */
const guessingMutants: readonly Mutant[] = [
  {
    name: "a restore stops the survivor together with the other members",
    breaks: "rule 1: the restore of a serving cluster",
    seedStep: themes.survivor.step,
    ...edit("restore/decide/survivor", "stepToStop(view, first, why, { keepsQuorum: true });", "undefined;"),
  },
  {
    name: "a restore without a quorum does not say what it may lose",
    breaks: "rule 3: the restore loses",
    seedStep: themes.survivor.step,
    ...edit("restore/decide/survivor", "survivor === undefined || isSecured === true", "true"),
  },
  {
    name: "a healthy member that is in the way is removed",
    breaks: "rule 1: the healthy",
    seedStep: themes.capacity.step,
    ...edit("members/decide/replacing", "if (isLosingVolume(old)) {", "if (true) {"),
  },
  {
    name: "any cordon shows that a member's node is in maintenance",
    breaks: "rule 2: c-",
    ...edit(
      "base/health",
      ' || node === "Gone") return false;\n  return node?.isCordoned ??',
      ") return false;\n  return",
    ),
  },
  {
    name: "only the quota that the first rejection names is checked",
    breaks: "rule 1: c-",
    seedStep: themes.admission.step,
    ...edit("members/pods", "const dryRunsMax = 32", "const dryRunsMax = 1"),
    more: [
      {
        file: "model/quota-headroom.ts",
        from: "|| isInScope(quota, wanted, isBestEffort) !== false",
        to: "",
      },
    ],
  },
  {
    name: "a cluster that lacks a voter is not Degraded",
    breaks: "rule 3: 2 voters are left",
    ...edit("status/decide/conditions", "if (vacancy !== undefined)", "if (false)"),
  },
  {
    name: "a quorum on one node survives a drain",
    breaks: "rule 3: node-",
    ...edit("status/decide/spread", "isTrue: inNode === undefined", "isTrue: true"),
  },
  {
    name: "a crash is blamed on NetworkPolicies",
    breaks: "rule 3: a Warning blames",
    ...edit("base/outage", "const readinessLagMs = 60_000", "const readinessLagMs = 0"),
  },
  {
    name: "no Warning follows when the cause is known",
    breaks: "rule 3: no Warning says",
    ...edit("status/decide/events", " && isNewFailure()", " && false"),
  },
];

/** Each of these takes a member down, or keeps it down, without need. */
const stoppingMutants: readonly Mutant[] = [
  {
    name: "an update ignores the figures of a quota's rejection",
    breaks: "rule 1: c-",
    seedStep: themes.admission.step,
    file: "model/quota-headroom.ts",
    from: "figures.get(fullNameOf(name)) ?? 0",
    to: "0",
  },
  {
    name: "a member whose new Pod is rejected stays down",
    breaks: "rule 1: c-",
    seedStep: themes.admission.step,
    ...edit("members/decide/recreating", "if (undo !== undefined) yield undo;", ""),
  },
  {
    name: "an update that was undone is tried again at once",
    breaks: "rule 4",
    seedStep: themes.admission.step,
    ...edit("members/decide/undoing", "...(isUpdate && { rejectedUpdate })", ""),
  },
  {
    name: "a healthy member is stopped for capacity on a node",
    breaks: "rule 1: c-",
    seedStep: themes.nodes.step,
    ...edit(
      "members/decide/replacing",
      "hasNoRival && holdsQuotaOf(view, old, successor)",
      "mayFreeCapacity(view, old, successor)",
    ),
  },
  {
    name: "a member on a cordoned node is restarted",
    breaks: "rule 1: c-",
    file: "model/node-constraints.ts",
    from: "node.isCordoned ?",
    to: "false ?",
  },
  {
    name: "a required node affinity is overlooked",
    breaks: "rule 1: c-",
    seedStep: themes.nodes.step,
    file: "model/node-constraints.ts",
    from: "!Array.isArray(terms) ||",
    to: "true ||",
  },
  {
    name: "founders are discarded for a changed spec, unless they are known to serve",
    breaks: "rule 1: the founder",
    seedStep: themes.bootstrap.step,
    ...edit(
      "bootstrap/decide/lost-seed",
      "if (kept.length < quorum ||",
      "if (isOutdated || kept.length < quorum ||",
    ),
  },
  {
    name: "founders that are lost are replaced, although one has data",
    breaks: "rule 1: the founder",
    seedStep: themes.founders.step,
    ...edit("bootstrap/decide/lost-seed", "if (kept.some(mayHaveData))", "if (false)"),
  },
  {
    name: "a scale-in ignores zones",
    breaks: "rule 1: a scale-in",
    seedStep: themes.zones.step,
    ...edit("members/decide/scaling", "(one) => zoneOf(view, one),", ""),
  },
  {
    name: "a single member that crashes blocks a drain",
    breaks: "rule 2: c-",
    file: "render/objects.ts",
    from: '"AlwaysAllow"',
    to: '"IfHealthyBudget"',
  },
  {
    name: "a learner keeps the capacity that a voter needs for the quorum",
    breaks: "rule 2",
    ...edit("members/decide/recreating", "rankOf(one) > rankOf(waiting)", "false"),
  },
];

export const mutants: readonly Mutant[] = [
  ...clusterMutants,
  ...guessingMutants,
  ...stoppingMutants,
  ...backupMutants.map((one) => ({ ...one, seedStep: backupSeedStep })),
  ...tlsMutants,
];
