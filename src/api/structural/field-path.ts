// Resolves the field paths of CEL rules and selectable fields, such as ".spec.items['a.b']".
import type { JSONSchemaProps } from "../gen/apiextensions/v1.ts";

export interface ResolvedField {
  /** The path as it appears in errors. */
  readonly path: string;
  /** The top-level field that contains it. */
  readonly root: string;
  /** The field's schema. Undefined for a value in a map whose additionalProperties is a boolean. */
  readonly schema: JSONSchemaProps | undefined;
}

const ESCAPES: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/** Matches delimiters, single-quoted strings and bare names. */
const TOKENS = /[.[\]]|'(?:\\.|[^'\\])*'|[^.[\]]+/g;

/**
 * Resolves a field path against a schema. Returns an error message if the path is malformed or the
 * field does not exist.
 */
export function findField(
  text: string,
  from: JSONSchemaProps,
  brackets = true,
): ResolvedField | { readonly error: string } {
  const parts = text.match(TOKENS) ?? [];
  let schema: JSONSchemaProps | undefined = from;
  let path = "";
  let root = "";
  const step = (name: string): boolean => {
    const { properties, additionalProperties }: JSONSchemaProps = schema ?? {};
    if (properties && Object.keys(properties).length > 0) {
      if (!Object.hasOwn(properties, name)) return false;
      schema = properties[name];
      path += path === "" ? name : `.${name}`;
    } else if (additionalProperties !== undefined) {
      schema = typeof additionalProperties === "object" ? additionalProperties : undefined;
      path += `[${name}]`;
    } else return false;
    if (root === "") root = name;
    return true;
  };
  for (let i = 0; i < parts.length; i++) {
    const [delimiter, name] = [parts[i], parts[i + 1]];
    if (delimiter !== "." && delimiter !== "[")
      return { error: `expected [ or . but got: ${delimiter}` };
    if (delimiter === "[" && !brackets) return { error: "array notation is not allowed" };
    if (name === undefined) return { error: "unexpected end of JSON path" };
    i++;
    if (delimiter === ".") {
      if (!step(name)) return { error: "does not refer to a valid field" };
      continue;
    }
    if (!/^'.*'$/s.test(name)) return { error: `expected single quoted string but got ${name}` };
    const unescaped = name.slice(1, -1).replace(/\\(.)/g, (_, c) => ESCAPES[c] ?? c);
    if (!step(unescaped)) return { error: "does not refer to a valid field" };
    const end = parts[++i];
    if (end === undefined) return { error: "unexpected end of JSON path" };
    if (end !== "]") return { error: `expected ] but got ${end}` };
  }
  return { path, root, schema };
}
