/** A directed graph, as each node's successors. */
export type Edges = ReadonlyMap<string, ReadonlySet<string>>;

/** The shortest cycle through `start`, if any. */
function cycleThrough(edges: Edges, start: string): string[] | undefined {
  const paths = [[start]];
  const seen = new Set<string>();
  for (const path of paths) {
    for (const next of edges.get(path.at(-1)!) ?? []) {
      if (next === start) return path;
      if (!seen.has(next)) paths.push([...path, next]);
      seen.add(next);
    }
  }
  return undefined;
}

/** The shortest cycle through each node, without duplicates. */
export function shortestCycles(edges: Edges): string[][] {
  const found = new Map<string, string[]>();
  for (const start of [...edges.keys()].sort()) {
    const path = cycleThrough(edges, start);
    const key = path && [...path].sort().join("\n");
    if (path && key && !found.has(key)) found.set(key, path);
  }
  return [...found.values()];
}
