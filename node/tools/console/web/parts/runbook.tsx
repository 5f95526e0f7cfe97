// Shows a runbook from the Helm chart. Supports only a Markdown subset: headings, lists, code, emphasis and links.

import { Dialog } from "./dialog.tsx";

/** The runbooks by alert name, injected by the bundler. */
declare const RUNBOOKS: Readonly<Record<string, string>>;

export function Runbook({ name, onClose }: { readonly name: string; readonly onClose: () => void }) {
  const text = RUNBOOKS[name] ?? "";
  // Skip the runbook's introduction, which describes the Prometheus alert.
  const lines = text.slice(text.indexOf("\n## ")).split("\n").filter(Boolean);
  return (
    <Dialog title={`Runbook: ${name}`} onClose={onClose}>
      <div class="runbook">
        {lines.map((line) => {
          const [, mark, rest = line] = /^(##|-|\d+\.) (.*)$/.exec(line) ?? [];
          if (mark === "##") return <h3 key={line}>{rest}</h3>;
          return (
            <p key={line} data-mark={mark === "-" ? "•" : mark}>
              {renderInline(rest)}
            </p>
          );
        })}
      </div>
    </Dialog>
  );
}

function renderInline(text: string) {
  const unlinked = text.replace(/\[([^\]]*)\]\((?:\.\.\/)*([^)#]*)[^)]*\)/g, "$1 (see $2)");
  return unlinked.split(/(`[^`]*`|\*\*[^*]*\*\*)/).map((part) => {
    if (part.startsWith("`")) return <code key={part}>{part.slice(1, -1)}</code>;
    return part.startsWith("**") ? <b key={part}>{part.slice(2, -2)}</b> : part;
  });
}
