// Splits a diagram into applications, which are laid out one by one.
import type { Arrow, Box, Diagram } from "./diagram.ts";

export interface Application {
  /** The first is where requests enter, and each is followed by those that it leads to. */
  readonly boxes: readonly Box[];
  readonly arrows: readonly Arrow[];
}

const arrowsOf = ({ arrows }: Box): Arrow[] => [...arrows.values()];

function depthFirst(starts: readonly Box[], next: (box: Box) => Box[]): Box[] {
  const found = new Set<Box>();
  const stack = starts.toReversed();
  for (let box = stack.pop(); box; box = stack.pop()) {
    if (found.has(box)) continue;
    found.add(box);
    stack.push(...next(box).reverse());
  }
  return [...found];
}

/** Within a namespace, Ingresses and routes come first. */
const placeOf = ({ ref }: Box): string =>
  `${ref.namespace} ${ref.group.includes("networking") ? 0 : 1} ${ref.name} ${ref.kind}`;
const byName = (a: Box, b: Box): number => (placeOf(a) < placeOf(b) ? -1 : 1);

/** A Secret or a Gateway that several applications use appears in each, and does not join them. */
export function applicationsOf(diagram: Diagram): Application[] {
  const all = [...diagram.boxes.values()];
  const incoming = Map.groupBy(all.flatMap(arrowsOf), ({ to }) => to);
  const isEntry = (box: Box): boolean => !incoming.has(box);
  const neighbors = (box: Box): Box[] =>
    [...arrowsOf(box), ...(incoming.get(box) ?? [])]
      .filter(({ carriesTraffic }) => carriesTraffic)
      .map(({ from, to }) => (from === box ? to : from));
  const remaining = new Set(all.filter(isEntry).sort(byName));
  const applications: Application[] = [];
  for (const first of remaining) {
    const entries = depthFirst([first], neighbors).filter(isEntry).sort(byName);
    for (const entry of entries) remaining.delete(entry);
    const boxes = depthFirst(entries, (box) => arrowsOf(box).map(({ to }) => to));
    applications.push({ boxes, arrows: boxes.flatMap(arrowsOf) });
  }
  return applications;
}
