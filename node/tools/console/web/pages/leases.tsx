// The Leases page: leases with their keys, and the holders and waiters of locks and elections.

import type { Lease, Lock } from "../../calls.ts";
import { countText, numberText, secondsText } from "../format.ts";
import { useCall, useInterval } from "../hooks.ts";
import { Badge, Bar, Card, KeyLink, keyCell, Loader, Table, TableCard } from "../parts/layout.tsx";
import { linkTo, type RouteParams } from "../route.ts";

const waitersMax = 10;

export function LeasesPage({ params: { start = "" } }: { readonly params: RouteParams }) {
  const leases = useCall("leases", { start }, useInterval(2_000));
  return (
    <Loader of={leases}>
      {({ items, next, total, locks }) => (
        <>
          {locks.length > 0 && (
            <Card title="Locks and elections">
              <Table headings={["Name", "Holder's lease", "Waiters, in order"]} rows={locks.map(lockCells)} />
            </Card>
          )}
          <TableCard
            title="Leases"
            aside={
              <>
                <small>{countText(total, "lease")}</small>
                {start !== "" && (
                  <a class="button" href={linkTo("leases")}>
                    First page
                  </a>
                )}
                {next !== "" && (
                  <a class="button" href={linkTo("leases", { start: next })}>
                    Next page
                  </a>
                )}
              </>
            }
            none="No leases"
            hint="Keys with a TTL, locks and elections appear here."
            headings={["ID", ">TTL", "Remaining", "Keys"]}
            rows={items.map(leaseCells)}
          />
        </>
      )}
    </Loader>
  );
}

function lockCells({ name, queue }: Lock) {
  const [holder, ...waiters] = queue.map(({ key, lease }) => (
    <a key={key} class="key" href={linkTo("keys", { key })}>
      {lease}
    </a>
  ));
  return [
    keyCell(name),
    <Badge key="holder" tone="good">
      {holder}
    </Badge>,
    <div key="waiters" class="lines">
      {waiters.length === 0 ? "none" : waiters.slice(0, waitersMax)}
      {waiters.length > waitersMax && <small>and {numberText(waiters.length - waitersMax)} more</small>}
    </div>,
  ];
}

function leaseCells({ id, ttlSeconds, remainingSeconds, keyCount, keys }: Lease) {
  return [
    keyCell(id, { noWrap: true }),
    secondsText(ttlSeconds),
    remainingSeconds === null ? (
      "–"
    ) : (
      <span key="left" class="measured">
        <Bar shares={[remainingSeconds / ttlSeconds, 0]} />
        {secondsText(remainingSeconds)}
      </span>
    ),
    <div key="keys" class="lines">
      {keyCount === 0 ? "none" : keys.map((key) => <KeyLink key={key} name={key} />)}
      {keyCount > keys.length && <small>and {numberText(keyCount - keys.length)} more</small>}
    </div>,
  ];
}
