// Lists the latest revisions that changed or deleted keys with a prefix.

import type { Change } from "../../calls.ts";
import { countText, numberText, timeText } from "../format.ts";
import { useAbout, useCall, useFollow, useTimes } from "../hooks.ts";
import { linkTo } from "../route.ts";
import { Badge, Card, Empty, Loader, Table } from "./layout.tsx";

const endMessages = {
  more: "Older changes exist. Enter a revision to see the keys as they were then.",
  compacted: "Older changes have been compacted.",
  created: "There are no older changes.",
};

export function RecentChanges({ prefix }: { readonly prefix: string }) {
  const recent = useCall("recent", { prefix }, useFollow(prefix, true));
  const times = useTimes(recent.data?.items.map(({ revision }) => revision) ?? []);
  const { kind } = useAbout();
  return (
    <Card
      title="Recent changes"
      aside={
        kind === "etcd" && (
          <small>etcd records no times. Finding a revision by time needs an etcdlike server.</small>
        )
      }
    >
      <Loader of={recent}>
        {({ items, end }) => (
          <>
            {items.length > 0 && (
              <Table
                headings={["Revision", "Time", "Keys", ">All keys"]}
                rows={items.map((change) => [
                  change.revision,
                  timeText(times[change.revision]) || "–",
                  <Keys key="keys" change={change} />,
                  <a key="before" href={linkTo("history", { prefix, revision: change.revision - 1 })}>
                    Before this change
                  </a>,
                ])}
              />
            )}
            <Empty title={endMessages[end]} />
          </>
        )}
      </Loader>
    </Card>
  );
}

function Keys({ change: { revision, keys, keyCount, deletedCount } }: { readonly change: Change }) {
  return (
    <div class="lines">
      {keys.map(({ key, version }) => (
        <span key={key}>
          <Badge tone={version === 0 ? "critical" : version === 1 ? "good" : "accent"}>
            {version === 0 ? "deleted" : version === 1 ? "created" : "changed"}
          </Badge>
          <a class="key" href={linkTo("history", { key, revision })}>
            {key.slice(0, 500)}
          </a>
        </span>
      ))}
      {keyCount > keys.length && (
        <small>
          {countText(keyCount, "key")} in all, {numberText(deletedCount)} deleted
        </small>
      )}
    </div>
  );
}
