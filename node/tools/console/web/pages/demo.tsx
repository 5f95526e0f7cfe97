// The page of `etcdlike demo`: controls for each member, and a timeline of roles, terms and gaps in writes.

import type { DemoAction, DemoMember, DemoPhase, DemoState } from "../../calls.ts";
import { call } from "../api.ts";
import { numberText } from "../format.ts";
import { useAction, useInterval, useLoad } from "../hooks.ts";
import { Badge, Card, Loader, Notice, Table } from "../parts/layout.tsx";

const windowMs = 30_000;
const eventsMax = 7;

/** The color of each role, its buttons, and the event with which it begins. */
const roles = {
  leader: { tone: "accent", actions: ["kill", "pause"], event: "is elected leader" },
  follower: { tone: "neutral", actions: ["kill", "pause"], event: "" },
  candidate: { tone: "warning", actions: ["kill", "pause"], event: "starts a pre-vote" },
  starting: { tone: "neutral", actions: ["kill", "pause"], event: "is restarted" },
  paused: { tone: "critical", actions: ["kill", "resume"], event: "is paused" },
  stopped: { tone: "critical", actions: ["restart"], event: "is killed" },
} as const;
const transitions: Readonly<Record<string, string>> = {
  "candidate candidate": "asks for votes",
  "leader follower": "steps down",
};
const labels = { kill: "Kill", pause: "Pause", resume: "Resume", restart: "Restart" };

export function DemoPage() {
  const state = useLoad("demo", (options) => call("demo", {}, options), useInterval(200), 0);
  return (
    <Loader of={state}>
      {(data) => (
        <>
          <Summary state={data} />
          <div class="figures members">
            {data.members.map((member) => (
              <MemberCard key={member.name} member={member} />
            ))}
          </div>
          <Card title="The last 30 seconds">
            <Timeline state={data} />
          </Card>
          <Card title="Events">
            <Table headings={["Time", "Event", ">Term"]} rows={eventsOf(data)} />
          </Card>
        </>
      )}
    </Loader>
  );
}

const durationText = (ms: number) => (ms < 1_000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`);

function Summary({ state: { gaps, nowMs, writeCount, members } }: { readonly state: DemoState }) {
  const gap = gaps.at(-1);
  return gap?.endMs === null ? (
    <Notice tone="critical">
      No write has succeeded for {durationText(nowMs - gap.startMs)}. Writes need a leader and{" "}
      {Math.floor(members.length / 2) + 1} of the {members.length} members.
    </Notice>
  ) : (
    <Notice tone="good">
      <span>
        Kill the leader, as in a crash, or pause it, as if its host were lost, and watch the election.
      </span>
      <small>{numberText(writeCount)} writes</small>
    </Notice>
  );
}

function MemberCard({ member }: { readonly member: DemoMember }) {
  const { name, phases, commitIndex, appliedIndex } = member;
  const { role, term } = phases.at(-1) ?? { role: "starting", term: 0 };
  const facts = { Term: term, "Commit index": commitIndex, "Applied index": appliedIndex };
  return (
    <Card title={name} aside={<Badge tone={roles[role].tone}>{role}</Badge>}>
      <dl class="facts">
        {Object.entries(facts).map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{numberText(value)}</dd>
          </div>
        ))}
      </dl>
      <div class="toolbar">
        {roles[role].actions.map((action) => (
          <Control key={action} name={name} action={action} />
        ))}
      </div>
    </Card>
  );
}

function Control({ name, action }: { readonly name: string; readonly action: DemoAction }) {
  const { run, error } = useAction();
  const onClick = () => run(() => call("control", { name, action }));
  return (
    <>
      <button type="button" class={/^re/.test(action) ? "primary" : "danger"} onClick={onClick}>
        {labels[action]}
      </button>
      {error && <small role="alert">{error}</small>}
    </>
  );
}

function Timeline({ state: { members, gaps, nowMs } }: { readonly state: DemoState }) {
  const percentOf = (timeMs: number) => Math.max(0, 100 - (100 * (nowMs - timeMs)) / windowMs);
  const span = (tone: string, text: string, startMs: number, endMs: number) =>
    percentOf(endMs) > 0 && (
      <span
        key={`${startMs} ${text}`}
        class={tone}
        title={text}
        style={{ left: `${percentOf(startMs)}%`, right: `${100 - percentOf(endMs)}%` }}
      >
        {text}
      </span>
    );
  const phaseSpan = ({ role, term, startMs }: DemoPhase, i: number, all: readonly DemoPhase[]) => {
    const { tone } = roles[role];
    return span(
      tone,
      tone === "critical" ? role : `${role}, term ${term}`,
      startMs,
      all[i + 1]?.startMs ?? nowMs,
    );
  };
  const firstMs = Math.min(...members.map(({ phases }) => phases[0]?.startMs ?? nowMs));
  return (
    <div class="timeline">
      {members.flatMap(({ name, phases }) => [
        <b key={name}>{name}</b>,
        <div key={`${name} lane`}>{phases.map(phaseSpan)}</div>,
      ])}
      <b>Writes</b>
      <div>
        {span("good", "", firstMs, nowMs)}
        {gaps.map(({ startMs, endMs }) =>
          span("gap", durationText((endMs ?? nowMs) - startMs), startMs, endMs ?? nowMs),
        )}
      </div>
    </div>
  );
}

/** Returns the rows of the latest events, newest first. */
function eventsOf({ members, gaps }: DemoState) {
  const changes = members.flatMap(({ name, phases }) =>
    phases.map(({ role, term, startMs }, i) => {
      const before = phases[i - 1]?.role;
      const isResumed = before === "paused" && role !== "stopped";
      const event = isResumed ? "is resumed" : (transitions[`${before} ${role}`] ?? roles[role].event);
      return { timeMs: startMs, text: event && `${name} ${event}`, term };
    }),
  );
  const resumptions = gaps.flatMap(({ startMs, endMs }) =>
    endMs === null
      ? []
      : { timeMs: endMs, text: `Writes resume after a gap of ${durationText(endMs - startMs)}`, term: "" },
  );
  const format = {
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
    fractionalSecondDigits: 3,
  } as const;
  return [...changes, ...resumptions]
    .filter(({ text }) => text !== "")
    .sort((a, b) => b.timeMs - a.timeMs)
    .slice(0, eventsMax)
    .map(({ timeMs, text, term }) => [new Date(timeMs).toLocaleTimeString("en-GB", format), text, term]);
}
