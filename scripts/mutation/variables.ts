// Finds the variables that could be mistaken for each other. There is no type checker here, so two
// are alike if the code treats them alike. Any other swap would fail to compile, and prove nothing.
import type { Node } from "oxc-parser";
import { outwards, type Place } from "./syntax.ts";

interface Variable {
  name: string;
  /** The function, block or loop in which it is visible. */
  scope: Node;
  /** The offset from which it has a value. */
  from: number;
  /** Its written type, the members that are read from it, and the comparisons that it is in. */
  traits: Set<string>;
}

const SCOPE = /Function|^BlockStatement$|^For|^CatchClause$|^SwitchStatement$/;
const PATTERN = /Pattern$|^Property$|^RestElement$/;
const COMPARISON = /^([<>]=?|[=!]==|-)$/;

/** The parameter or declarator that an identifier belongs to, if it declares a name. */
function declarationOf(identifier: Place): Place | undefined {
  for (const place of outwards(identifier)) {
    const { parent, field } = place;
    if (field === "params" || field === "param") return place;
    if (parent?.node.type === "VariableDeclarator") return field === "id" ? parent : undefined;
    if (field === "key" || field === "right" || !PATTERN.test(parent!.node.type)) return undefined;
  }
}

/** Whether an identifier reads a variable, in a place where any other expression could stand. */
function isRead({ parent, field }: Place): boolean {
  const { node } = parent!;
  if (node.type === "Property")
    return field === "value" && !node.shorthand && parent!.parent!.node.type !== "ObjectPattern";
  if (node.type === "MemberExpression") return field === "object" || node.computed;
  if (node.type === "BinaryExpression" || node.type === "LogicalExpression") return true;
  if (node.type === "UpdateExpression" || node.type.endsWith("Pattern")) return false;
  return !["left", "id", "key", "label", "callee"].includes(field!);
}

function traitOf({ parent, field }: Place): string | undefined {
  const { node } = parent!;
  if (node.type === "MemberExpression" && field === "object" && !node.computed)
    return node.property.name === "length" ? undefined : `member ${node.property.name}`;
  if (node.type === "BinaryExpression" && COMPARISON.test(node.operator))
    return `comparison ${node.start} ${node.end}`;
  if (node.type === "ConditionalExpression" && field !== "test") return `choice ${node.start}`;
}

/** For each read of a local variable, the name of the closest one in scope that is like it. */
export function lookalikes(places: readonly Place[], source: string): Map<Node, string> {
  const variables: Variable[] = [];
  const reads: Place[] = [];
  for (const place of places) {
    const { node } = place;
    if (node.type !== "Identifier") continue;
    const declaration = declarationOf(place);
    if (!declaration) {
      if (isRead(place)) reads.push(place);
      continue;
    }
    const scope = outwards(declaration.parent!).find((outer) => SCOPE.test(outer.node.type));
    if (!scope) continue;
    const type = node.typeAnnotation as Node | null;
    const traits = new Set(type ? [source.slice(type.start, type.end)] : []);
    // The variable of a for-of loop has no value yet in the list that the loop goes through.
    const from = "right" in scope.node ? scope.node.right.end : declaration.node.end;
    variables.push({ name: node.name, scope: scope.node, from, traits });
  }

  const resolved = reads.flatMap((place) => {
    const { name, start } = place.node as Node & { name: string };
    const inScope = variables.filter(({ scope, from }) => from <= start && start < scope.end);
    // An inner variable hides an outer one of its name.
    const visible = new Map(inScope.map((variable) => [variable.name, variable]));
    const own = visible.get(name);
    return own ? [{ place, own, visible }] : [];
  });
  for (const { place, own } of resolved) {
    const trait = traitOf(place);
    if (trait) own.traits.add(trait);
  }

  const result = new Map<Node, string>();
  for (const { place, own, visible } of resolved) {
    const [closest] = [...visible.values()]
      .filter((other) => other !== own && !other.traits.isDisjointFrom(own.traits))
      .sort((a, b) => Math.abs(a.from - own.from) - Math.abs(b.from - own.from));
    if (closest) result.set(place.node, closest.name);
  }
  return result;
}
