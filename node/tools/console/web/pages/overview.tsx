// The first page: what is wrong, the members, and charts of throughput and latency.

import { useState } from "preact/hooks";
import type { MemberRow, Overview } from "../../calls.ts";
import { bytesText, numberText } from "../format.ts";
import { useAbout, usePoll } from "../hooks.ts";
import { Chart } from "../parts/chart.tsx";
import { Badge, Bar, Card, Notice, Shown, Table } from "../parts/layout.tsx";
import { Runbook } from "../parts/runbook.tsx";

const throughput = [
  ["readsPerSecond", "Reads"],
  ["writesPerSecond", "Writes"],
] as const;
const latency = [
  ["readMs", "Linearizable read"],
  ["walSyncMs", "WAL sync p99"],
] as const;

export function OverviewPage() {
  const overview = usePoll("overview");
  const isLive = useAbout().kind !== "snapshot";
  const [runbook, setRunbook] = useState<string | undefined>(undefined);
  return (
    <Shown of={overview}>
      {(data) => (
        <>
          {data.problems.map(({ severity, text, runbook }) => (
            <Notice key={text} tone={severity}>
              <span>{text}</span>
              <button type="button" onClick={() => setRunbook(runbook)}>
                Runbook
              </button>
            </Notice>
          ))}
          {data.problems.length === 0 &&
            data.members.some(({ status }) => status?.hasLeader) &&
            overview.error === undefined && (
              <Notice tone="good">The cluster has a leader, and no problem was found.</Notice>
            )}
          <Figures overview={data} isLive={isLive} />
          <Card title="Members">
            {isLive ? (
              <Table
                headings={[
                  "Name",
                  "Role",
                  "Client URL",
                  "Version",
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
          {data.notes.map((note) => (
            <Notice key={note}>{note}</Notice>
          ))}
          {runbook !== undefined && <Runbook name={runbook} onClose={() => setRunbook(undefined)} />}
        </>
      )}
    </Shown>
  );
}

function Figures({
  overview: { members, alarms, revision },
  isLive,
}: {
  readonly overview: Overview;
  readonly isLive: boolean;
}) {
  const statuses = members.flatMap(({ status }) => status ?? []);
  const [largest] = statuses.toSorted((a, b) => b.sizeBytes - a.sizeBytes);
  const askedCount = statuses.length + members.filter(({ error }) => error !== "").length;
  const live = {
    "Members responding": askedCount === 0 ? "–" : `${statuses.length} of ${askedCount}`,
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

function cellsOf({ id, name, url, role, status, error }: MemberRow) {
  const first = [
    <b key="name" title={id && `ID ${id}`}>
      {name}
    </b>,
    error !== "" ? (
      <Badge key="role" tone="critical">
        not responding
      </Badge>
    ) : (
      <Badge key="role" tone={role === "leader" ? "accent" : "neutral"}>
        {role}
      </Badge>
    ),
    <span key="url" class="key whole">
      {url}
    </span>,
  ];
  if (status === undefined) return [...first, "–", "–", "–", "–", "–"];
  const { sizeBytes, sizeInUseBytes, quotaBytes } = status;
  return [
    ...first,
    status.version,
    numberText(status.lag),
    <span key="size" class="measured">
      <Bar
        shares={[sizeInUseBytes / quotaBytes, (sizeBytes - sizeInUseBytes) / quotaBytes]}
        tone={sizeBytes > 0.85 * quotaBytes ? "critical" : "accent"}
      />
      {bytesText(sizeBytes)}
    </span>,
    bytesText(sizeInUseBytes),
    quotaBytes > 0 ? bytesText(quotaBytes) : "–",
  ];
}
