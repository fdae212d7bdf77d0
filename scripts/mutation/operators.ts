// Lists the mutants of a source file: changed conditions, bounds and variables, and dropped
// statements.
import type { Node } from "oxc-parser";
import type { Mutant } from "./mutant.ts";
import { outwards, type Place, placesOf } from "./syntax.ts";
import { lookalikes } from "./variables.ts";

const MAX_QUOTE_LENGTH = 70;
const COMPARISON = /^([<>]=?|[=!]==?|in|instanceof)$/;
/** No program relies on a log line. */
const LOG_CALL = /^(this\.)?([#\w]+\.)*#?(log|logger)(\([^)]*\))?\??\./;

const otherOperator: Readonly<Record<string, string>> = {
  "<": "<=",
  "<=": "<",
  ">": ">=",
  ">=": ">",
  "+": "-",
  "-": "+",
};

const otherMethod = new Map([
  ["min", "max"],
  ["max", "min"],
  ["some", "every"],
  ["every", "some"],
]);

const isLogical = (node: Node): boolean =>
  node.type === "LogicalExpression" && node.operator !== "??";

const isText = (node: Node): boolean =>
  node.type === "TemplateLiteral" || (node.type === "Literal" && typeof node.value === "string");

/** The constants that replace a condition. An operand gets the one that takes it out. */
function constantsFor({ node, parent, field }: Place): string[] {
  if (!parent) return [];
  const outer = parent.node;
  if (outer.type === "LogicalExpression" && outer.operator !== "??")
    return isLogical(node) && Reflect.get(node, "operator") === outer.operator
      ? []
      : [String(outer.operator === "&&")];
  if (node.type === "Literal")
    return outer.type === "ReturnStatement" && typeof node.value === "boolean"
      ? [String(!node.value)]
      : [];
  if (node.type === "LogicalExpression" && node.operator !== "??")
    return [String(node.operator === "||")];
  const isLoop = /^(While|DoWhile|For)Statement$/.test(outer.type);
  if (field === "test" && isLoop) return ["false"];
  const isTest = field === "test" && outer.type !== "SwitchCase";
  const isComparison = node.type === "BinaryExpression" && COMPARISON.test(node.operator);
  return isTest || isComparison ? ["true", "false"] : [];
}

function otherBounds(node: Node, source: string): string[] {
  const text = ({ start, end }: Node): string => source.slice(start, end);
  if (node.type === "BinaryExpression") {
    const { left, right, operator } = node;
    const other = otherOperator[operator];
    if (!other || isText(left) || isText(right)) return [];
    if (/[+-]/.test(operator) && text(right) === "1") return [text(left)];
    const between = source.slice(left.end, right.start).replace(operator, other);
    return [source.slice(node.start, left.end) + between + source.slice(right.start, node.end)];
  }
  if (node.type === "CallExpression" && node.callee.type === "MemberExpression") {
    const { property } = node.callee;
    const other = otherMethod.get(text(property));
    if (other)
      return [
        source.slice(node.start, property.start) + other + source.slice(property.end, node.end),
      ];
  }
  return [];
}

function canBeDropped({ node, parent }: Place): boolean {
  // The mutant that makes the condition false does the same.
  if (parent?.node.type === "IfStatement" && !parent.node.alternate) return false;
  if (node.type === "ExpressionStatement")
    return Reflect.get(node.expression, "callee")?.type !== "Super";
  if (node.type === "ReturnStatement") return !node.argument;
  return /^(Break|Continue|Throw)Statement$/.test(node.type);
}

/** The name of the method, or of the declaration at the top of the file, that has the place. */
function functionOf(place: Place, source: string): string {
  const names = outwards(place).flatMap(({ node }): Node[] => {
    if (node.type === "MethodDefinition" || node.type === "PropertyDefinition") return [node.key];
    if (node.type === "FunctionDeclaration" || node.type === "VariableDeclarator")
      return node.id ? [node.id] : [];
    return [];
  });
  const outermost = [...names].at(-1);
  return outermost ? source.slice(outermost.start, outermost.end).match(/[#\w]*/)![0] : "module";
}

function quote(code: string): string {
  const line = code.replaceAll(/\s+/g, " ");
  return line.length > MAX_QUOTE_LENGTH ? `${line.slice(0, MAX_QUOTE_LENGTH)}…` : line;
}

/** @param file relative to the repository */
export function mutantsOf(file: string, source: string): Mutant[] {
  const places = placesOf(file, source);
  const swaps = lookalikes(places, source);
  const text = ({ start, end }: Node): string => source.slice(start, end);
  const isLogCall = ({ node }: Place): boolean =>
    node.type === "CallExpression" && LOG_CALL.test(text(node));
  const mutants: Mutant[] = [];
  const counts = new Map<string, number>();
  const add = (place: Place, change: string, replacement?: string): void => {
    const title = `${functionOf(place, source)}: ${change}`;
    const count = (counts.get(title) ?? 0) + 1;
    counts.set(title, count);
    const name = count === 1 ? title : `${title} (${count})`;
    mutants.push({ file, start: place.node.start, end: place.node.end, replacement, name });
  };

  for (const place of places) {
    const { node, parent } = place;
    if (outwards(place).some(isLogCall)) continue;
    for (const code of [...constantsFor(place), ...otherBounds(node, source)])
      add(place, `${quote(text(node))} → ${quote(code)}`, code);
    if (canBeDropped(place) && !LOG_CALL.test(text(node))) add(place, `drop ${quote(text(node))}`);
    const other = swaps.get(node);
    if (other) add(place, `${text(node)} → ${other} in ${quote(text(parent!.node))}`, other);
  }
  return mutants;
}
