// Generates the list of test suites from their table.

import { type Suite, suites, tiers } from "../tiers/table.ts";
import { code, prose, table } from "./markdown.ts";
import { type Page, page } from "./page.ts";

const introduction = `Each [tier](../contributing/testing.md) also runs the suites of the tiers before it, except those that another of its suites
contains. Minutes are the suite's budget on 2 cores with the tools built. Light suites need one core, and run two at a time.
A suite also covers the files that its tests import. The comment at the top of a
suite's program lists its arguments.`;

export function testSuitesPage(): Page {
  const head = ["Suite", "Checks", "Minutes", "Needs", "Covers", "Command"];
  return page({
    title: "Test suites",
    source: "test/tiers/table.ts",
    blocks: [
      introduction,
      ...tiers.flatMap((tier) => [
        `## The ${tier} tier`,
        table(head, suites.filter((suite) => suite.tier === tier).map(rowOf)),
      ]),
    ],
    items: suites.map(({ name, checks }) => ({ name, description: checks })),
  });
}

function rowOf({ name, checks, minutes, needs = [], covers, command, partOf, isLight }: Suite): string[] {
  return [
    code(name),
    prose(partOf === undefined ? checks : `${checks} Part of \`${partOf}\`.`),
    isLight ? `${minutes}, light` : String(minutes),
    needs.join(", "),
    covers.includes("") ? "every file" : covers.map(code).join(", "),
    code(command),
  ];
}
