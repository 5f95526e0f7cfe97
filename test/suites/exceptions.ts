// Reads the known failures from the table in docs/compatibility.md, which is the only list of them.

const heading = "## etcd's own tests\n";

/** The rows are `| names of tests | reason |`. */
export function exceptionsOf(page: string): ReadonlySet<string> {
  const [, section = ""] = page.split(heading);
  const [rows = ""] = section.split("\n## ");
  const names = [...rows.matchAll(/^\| (`Test[^|]*) \| [^|]+ \|$/gm)].flatMap(([, cell = ""]) =>
    [...cell.matchAll(/`(Test\w+)`/g)].map(([, name = ""]) => name),
  );
  return new Set(names);
}
