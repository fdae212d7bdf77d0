// The import graph of src/, and its cycles. Pure.
import { dirname, join } from "node:path";
import { type Edges, shortestCycles } from "./cycles.ts";
import { isTest, packageOf } from "./layers.ts";

/** The text of each file, by its path from the root. */
type Sources = ReadonlyMap<string, string>;

/** What each file imports, by paths from the root. */
export function imports(sources: Sources): Edges {
  const found = new Map<string, Set<string>>();
  for (const [file, source] of sources) {
    // Type-only imports count too, so the text is scanned instead of what is left after compiling.
    const paths = source.matchAll(/(?:from|import)\s*\(?\s*"(\.[^"]+)"/g);
    found.set(file, new Set(Array.from(paths, ([, path]) => join(dirname(file), path!))));
  }
  return found;
}

/** It lists the exports of `kubun/client`, so it is a level of its own, above its directory. */
const CLIENT_ENTRY_POINT = "src/client/mod.ts";

const directoryOf = (file: string): string => (file === CLIENT_ENTRY_POINT ? file : dirname(file));

/** Cycles between files or directories within a package. */
export function importCycles(edges: Edges): string[] {
  const files = new Map<string, Set<string>>();
  const directories = new Map<string, Set<string>>();
  for (const [file, targets] of edges) {
    if (isTest(file)) continue;
    const samePackage = [...targets].filter(
      (target) => edges.has(target) && packageOf(target) === packageOf(file),
    );
    files.set(file, new Set(samePackage));
    const directory = directoryOf(file);
    const others = samePackage.map(directoryOf).filter((other) => other !== directory);
    directories.set(directory, new Set([...(directories.get(directory) ?? []), ...others]));
  }
  const describe = (what: string, remedy: string) => (cycle: readonly string[]) =>
    `${what} import each other: ${[...cycle, cycle[0]].join(" → ")}; ${remedy}`;
  return [
    ...shortestCycles(files).map(
      describe("files", "move what both need, often a type, to a file of its own"),
    ),
    ...shortestCycles(directories).map(
      describe("directories", "move what both need below them, such as to the package's model/"),
    ),
  ];
}
