// The Overview page: problems, members, and charts of throughput and latency.

import { useState } from "preact/hooks";
import type { HashComparison, MemberRow, Overview } from "../../calls.ts";
import { call } from "../api.ts";
import { bytesText, numberText, timeText } from "../format.ts";
import { useAbout, useAction, usePoll } from "../hooks.ts";
import { Chart } from "../parts/chart.tsx";
import { Badge, Bar, Card, keyCell, Loader, Notice, Progress, Table } from "../parts/layout.tsx";
import { Runbook } from "../parts/runbook.tsx";

const throughput = [
  ["readsPerSecond", "Reads"],
  ["writesPerSecond", "Writes"],
] as const;
const latency = [
  ["readMs", "Linearizable read"],
  ["walSyncMs", "WAL sync p99"],
] as const;
const hashTones = {
  equal: "good",
  different: "critical",
  incomplete: "neutral",
  failed: "critical",
} as const;

export function OverviewPage() {
  const overview = usePoll("overview");
  const isLive = useAbout().kind !== "snapshot";
  const [runbook, setRunbook] = useState<string | undefined>(undefined);
  return (
    <Loader of={overview}>
      {(data) => (
        <>
          {data.problems.map(({ severity, text, runbook }) => (
            <Notice key={text} tone={severity}>
              <span>{text}</span>
              {runbook !== "" && (
                <button type="button" onClick={() => setRunbook(runbook)}>
                  Runbook
                </button>
              )}
            </Notice>
          ))}
          {isLive && data.problems.length + data.notes.length === 0 && overview.error === undefined && (
            <Notice tone="good">
              <span>Every member serves reads, the cluster commits, and no problem was found.</span>
              <small>{timeText(data.samples.at(-1)?.timeMs)}</small>
            </Notice>
          )}
          {data.notes.length > 0 && (
            <Notice>
              <div class="lines">
                {isLive && <b>Not everything was checked.</b>}
                {data.notes.map((note) => (
                  <span key={note}>{note}</span>
                ))}
              </div>
            </Notice>
          )}
          {data.hints.map((hint) => (
            <Notice key={hint}>{hint}</Notice>
          ))}
          <SummaryCards overview={data} isLive={isLive} />
          <Card title="Members">
            {isLive ? (
              <Table
                headings={[
                  "Name",
                  "ID",
                  "Role",
                  "Client URL",
                  "Version",
                  ">Term",
                  ">Lag",
                  "Database size",
                  ">In use",
                  ">Quota",
                ]}
                rows={data.members.map(cellsOf)}
              />
            ) : (
              <Table
                headings={["Name", "ID", "Client URL"]}
                rows={data.members.map(({ name, id, url }) => [name, id, url])}
              />
            )}
          </Card>
          {isLive && (
            <div class="columns">
              <Card title="Throughput">
                <Chart samples={data.samples} lines={throughput} unit="/s" />
              </Card>
              <Card title="Latency">
                <Chart samples={data.samples} lines={latency} unit=" ms" />
              </Card>
            </div>
          )}
          {isLive && <HashCard onCompared={overview.reload} />}
          {runbook !== undefined && <Runbook name={runbook} onClose={() => setRunbook(undefined)} />}
        </>
      )}
    </Loader>
  );
}

function HashCard({ onCompared }: { readonly onCompared: () => void }) {
  const { run, isBusy, error } = useAction();
  const [comparison, setComparison] = useState<HashComparison | undefined>(undefined);
  const compare = async () => {
    setComparison(undefined);
    setComparison(await call("compareHashes", {}));
    onCompared();
  };
  const button = (
    <button type="button" disabled={isBusy} onClick={() => run(compare)}>
      Compare hashes
    </button>
  );
  return (
    <Card title="KV hashes" aside={button}>
      <Notice>
        A comparison finds members that have different data at the same revision. Each member reads its whole
        store, one after the other. An etcd member applies no writes while it does so.
      </Notice>
      {isBusy && <Progress text="Comparing" />}
      {error !== undefined && <Notice tone="critical">{error}</Notice>}
      {comparison !== undefined && <Notice tone={hashTones[comparison.outcome]}>{comparison.text}</Notice>}
    </Card>
  );
}

function SummaryCards({
  overview: { members, alarms, revision },
  isLive,
}: {
  readonly overview: Overview;
  readonly isLive: boolean;
}) {
  const statuses = members.flatMap(({ status }) => status ?? []);
  const [largest] = statuses.toSorted((a, b) => b.sizeBytes - a.sizeBytes);
  const uncheckedCount = members.filter(({ status, error }) => status === undefined && error === "").length;
  const live = {
    "Members responding": (
      <>
        {statuses.length} of {members.length}{" "}
        {uncheckedCount > 0 && <small>{uncheckedCount} not checked</small>}
      </>
    ),
    Leader: members.find(({ role }) => role === "leader")?.name ?? "–",
    Database:
      largest === undefined ? (
        "–"
      ) : (
        <>
          {bytesText(largest.sizeBytes)}{" "}
          {largest.quotaBytes > 0 && <small>of {bytesText(largest.quotaBytes)}</small>}
        </>
      ),
  };
  const figures = {
    ...(isLive ? live : {}),
    Revision: revision === 0 ? "–" : numberText(revision),
    Alarms: [...new Set(alarms.map(({ alarm }) => alarm))].join(", ") || (revision === 0 ? "–" : "none"),
  };
  return (
    <dl class="figures">
      {Object.entries(figures).map(([name, value]) => (
        <div key={name} class="card">
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

function cellsOf(
  { id, name, url, role, status, error, reachedBy, missedBy }: MemberRow,
  _: number,
  all: readonly MemberRow[],
) {
  const isUnchecked = status === undefined && error === "";
  const fault = error !== "" ? "not responding" : isUnchecked && missedBy.length > 0 && "unreachable";
  const first = [
    <b key="name">{name}</b>,
    keyCell(id, { noWrap: true }),
    <Badge key="role" tone={fault ? "critical" : role === "leader" ? "accent" : "neutral"}>
      {fault || (isUnchecked && role === "follower" && reachedBy.length === 0 ? "not checked" : role)}
    </Badge>,
    keyCell(url, { noWrap: true }),
  ];
  if (status === undefined) return [...first, "–", "–", "–", "–", "–", "–"];
  const { sizeBytes, sizeInUseBytes, quotaBytes } = status;
  return [
    ...first,
    status.version,
    numberText(status.term),
    all.some((one) => one.role === "leader" && one.status) ? numberText(status.lag) : "–",
    <span key="size" class="measured">
      <Bar
        shares={[sizeInUseBytes / quotaBytes, (sizeBytes - sizeInUseBytes) / quotaBytes]}
        tone={status.isNearQuota ? "critical" : "accent"}
      />
      {bytesText(sizeBytes)}
    </span>,
    bytesText(sizeInUseBytes),
    quotaBytes > 0 ? bytesText(quotaBytes) : "–",
  ];
}
