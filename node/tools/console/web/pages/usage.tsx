// The Usage page: the largest prefixes and keys, and the busiest clients.

import type { Footprint, QuotaUse, Top, Traffic } from "../../calls.ts";
import { bytesText, countText, numberText, secondsText } from "../format.ts";
import { useAbout, useCall, usePoll } from "../hooks.ts";
import { Bar, Empty, KeyLink, keyCell, Loader, Notice, Path, TableCard } from "../parts/layout.tsx";
import { collapseChain, sizeOf, Treemap } from "../parts/treemap.tsx";
import { linkTo, type RouteParams, separator } from "../route.ts";

const rowsMax = 10;

export function UsagePage({ params: { prefix = "" } }: { readonly params: RouteParams }) {
  const { kind } = useAbout();
  return (
    <>
      <div class="columns usage">
        <SizesPanel key={prefix} prefix={prefix} />
        {kind === "etcdlike" && <TrafficPanel />}
      </div>
      {kind === "etcd" && (
        <Notice>
          This server is etcd, so the console has read all keys to measure them. The size of the history, the
          busiest clients and prefixes, the most rewritten keys and slow watchers need an etcdlike server.
        </Notice>
      )}
    </>
  );
}

function SizesPanel({ prefix }: { readonly prefix: string }) {
  const usage = useCall("usage", { prefix, separator });
  const { data } = usage;
  return (
    <>
      <section class="card" aria-label="Treemap">
        <div class="card-head">
          <Path page="usage" path={prefix} root="All keys" />
          {data && (
            <div class="legend">
              <b>{countText(data.root.keyCount, "key")}</b>
              <span>
                <i />
                Live <b>{bytesText(data.root.liveBytes)}</b>
              </span>
              {data.hasHistory && (
                <span>
                  <i class="hatched" />
                  History <b>{bytesText(data.root.historyBytes)}</b>
                </span>
              )}
            </div>
          )}
          <button type="button" disabled={usage.progress !== undefined} onClick={usage.reload}>
            Refresh
          </button>
        </div>
        <Loader of={usage}>
          {({ root }) =>
            sizeOf(root) === 0 ? (
              <Empty title="No keys">Nothing that you may read is stored here.</Empty>
            ) : (
              <Treemap root={root} />
            )
          }
        </Loader>
      </section>
      {data && data.quotas.length > 0 && <Quotas items={data.quotas} />}
      {data && sizeOf(data.root) > 0 && (
        <>
          <Footprints
            title="Largest prefixes"
            items={collapseChain(data.root).children.filter(({ isPrefix }) => isPrefix)}
            hasHistory={data.hasHistory}
          />
          <Footprints title="Largest keys" items={data.largestKeys} hasHistory={data.hasHistory} />
        </>
      )}
    </>
  );
}

function Quotas({ items }: { readonly items: readonly QuotaUse[] }) {
  const cell = (used: number, limit: number, text: (value: number) => string) =>
    limit < 0 ? text(used) : `${text(used)} of ${text(limit)}`;
  const rows = items.slice(0, rowsMax).map(({ prefix, liveBytes, bytesLimit, keyCount, keyLimit }) => [
    <a key="name" class="key" href={linkTo("usage", { prefix })}>
      {prefix}
    </a>,
    <Bar
      key="bar"
      shares={[Math.min(1, Math.max(0, liveBytes / bytesLimit || 0, keyCount / keyLimit || 0)), 0]}
    />,
    cell(liveBytes, bytesLimit, bytesText),
    cell(keyCount, keyLimit, numberText),
  ]);
  return (
    <TableCard title="Prefix quotas" headings={["Prefix", "Used", ">Live", ">Keys"]} rows={rows} none="" />
  );
}

function Footprints({
  title,
  items,
  hasHistory,
}: {
  readonly title: string;
  readonly items: readonly Footprint[];
  readonly hasHistory: boolean;
}) {
  const largest = Math.max(...items.map(sizeOf));
  const rows = items.slice(0, rowsMax).map(({ key, isPrefix, keyCount, liveBytes, historyBytes }) => [
    <a
      key="name"
      class="key"
      href={isPrefix ? linkTo("usage", { prefix: key }) : linkTo(keyCount > 0 ? "keys" : "history", { key })}
    >
      {key.slice(0, 500)}
    </a>,
    <Bar key="bar" shares={[liveBytes / largest, historyBytes / largest]} />,
    bytesText(liveBytes),
    ...(hasHistory ? [bytesText(historyBytes)] : []),
  ]);
  return (
    <TableCard
      title={title}
      headings={["Name", "Size", ">Live", ...(hasHistory ? [">History"] : [])]}
      rows={rows}
      none="There are none here."
    />
  );
}

function TrafficPanel() {
  const top = usePoll("top");
  return <Loader of={top}>{(data) => data && <TopLists top={data} />}</Loader>;
}

function TopLists({ top }: { readonly top: Top }) {
  const aside = <small>last {secondsText(top.windowMs / 1000)}</small>;
  const counts = [">Reads", ">Writes", ">Traffic"];
  const cellsOf = ({ readCount, writeCount, bytes }: Traffic) => [
    numberText(readCount),
    numberText(writeCount),
    bytesText(bytes),
  ];
  const none = "No request was counted.";
  return (
    <>
      {top.missing.map(({ endpoint, isSupported }) => (
        <Notice key={endpoint} tone="warning">
          The traffic of {endpoint} is missing, because{" "}
          {isSupported ? "it did not respond" : "it is etcd, which does not count traffic"}.
        </Notice>
      ))}
      {top.unaskedCount > 0 && (
        <Notice tone="warning">
          The traffic and watchers of {countText(top.unaskedCount, "member")} are missing. Add all members to
          --endpoints, or pass --cluster.
        </Notice>
      )}
      <TableCard
        title="Busiest clients"
        aside={aside}
        none={none}
        headings={["Client", ...counts]}
        rows={top.clients.map((one) => [keyCell(one.client), ...cellsOf(one)])}
      />
      <TableCard
        title="Busiest prefixes"
        aside={aside}
        none={none}
        headings={["Prefix", ...counts]}
        rows={top.prefixes.map((one) => [
          <a key="name" class="key" href={linkTo("keys", { prefix: one.prefix })}>
            {one.prefix || "(no prefix)"}
          </a>,
          ...cellsOf(one),
        ])}
      />
      <TableCard
        title="Most rewritten keys"
        aside={aside}
        none="No key was written more than once."
        headings={["Key", ">Writes", ">Largest value"]}
        rows={top.rewrittenKeys.map((one) => [
          <KeyLink key="name" name={one.key} />,
          numberText(one.writeCount),
          bytesText(one.bytes),
        ])}
      />
      <TableCard
        title="Slow watchers"
        aside={aside}
        none="No slow watcher was seen."
        headings={["Client", "Key", ">Revisions behind"]}
        rows={top.slowWatchers.map((one) => [one.client, keyCell(one.key), numberText(one.lag)])}
      />
    </>
  );
}
