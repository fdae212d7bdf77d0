// A source file's syntax tree, as a list in which each node knows its parent.
import { type Node, parseSync, visitorKeys } from "oxc-parser";

export interface Place {
  node: Node;
  parent?: Place;
  /** The parent's field that holds the node. */
  field?: string;
}

/** TypeScript's nodes that contain code. All its others are types. */
const typedExpressions = new Set([
  "TSAsExpression",
  "TSNonNullExpression",
  "TSSatisfiesExpression",
]);

/** Lists the nodes that have an effect at run time, in the order of the text. */
export function placesOf(file: string, source: string): Place[] {
  const { program, errors } = parseSync(file, source, { preserveParens: false });
  if (errors[0]) throw new Error(`Failed to parse ${file}: ${errors[0].message}`);
  const places: Place[] = [];
  const visit = (place: Place): void => {
    const { node } = place;
    if (node.type.startsWith("TS") && !typedExpressions.has(node.type)) return;
    places.push(place);
    for (const field of visitorKeys[node.type]!)
      for (const child of [Reflect.get(node, field)].flat() as (Node | null)[])
        if (child) visit({ node: child, parent: place, field });
  };
  visit({ node: program });
  return places;
}

/** The place itself, and those that contain it, from the inside out. */
export function* outwards(from: Place): Generator<Place> {
  for (let place: Place | undefined = from; place; place = place.parent) yield place;
}
