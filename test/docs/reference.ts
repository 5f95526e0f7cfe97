// Lists the generated pages.

import { alertFiles } from "./alert-rules.ts";
import { chartValuesPage } from "./chart-values.ts";
import { commandsPage } from "./commands.ts";
import { customResourcesPage } from "./custom-resources.ts";
import { flagsPage } from "./flags.ts";
import { operatorMetricsPage } from "./operator-metrics.ts";
import type { Page } from "./page.ts";
import { testSuitesPage } from "./test-suites.ts";

/** Returns the pages by their paths from the repository's root. */
export async function referencePages(): Promise<ReadonlyMap<string, Page>> {
  return new Map([
    ...alertFiles(),
    ["docs/reference/archive-chart-values.md", chartValuesPage("etcdlike-archive")],
    ["docs/reference/chart-values.md", chartValuesPage("etcdlike")],
    ["docs/reference/cluster-chart-values.md", chartValuesPage("etcdlike-cluster")],
    ["docs/reference/commands.md", await commandsPage()],
    ["docs/reference/custom-resources.md", customResourcesPage()],
    ["docs/reference/flags.md", flagsPage()],
    ["docs/reference/operator-metrics.md", operatorMetricsPage()],
    ["docs/reference/test-suites.md", testSuitesPage()],
  ]);
}
