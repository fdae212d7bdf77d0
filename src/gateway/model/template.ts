// Text with nginx's variables, such as "https://$host$request_uri".
import { INVALID_VALUE } from "../../rpc/http1/syntax.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import { UnsupportedValue } from "./errors.ts";
import { decodedPath, percentEncode } from "./paths.ts";

/** A request as the client sent it. All text is Latin-1. */
export interface Variables {
  readonly id: string;
  readonly method: string;
  readonly scheme: "http" | "https";
  readonly authority: string;
  readonly host: string;
  readonly port: number;
  readonly ip: string;
  readonly path: string;
  /** The query string with its "?", or empty. */
  readonly query: string;
  readonly headers: readonly string[];
  readonly namespace: string;
  readonly ingress: string;
  readonly service: string;
}

/** @param groups the escaped values of $0, $1 and so on */
export type Template = (variables: Variables, groups?: readonly string[]) => string;

/** Bounds the output size, because each variable can expand to the size of the request headers. */
const MAX_VARIABLES = 16;
const MAX_LENGTH = 4096;
const VARIABLE = /\$(?:\{(\w+)\}|(\d|\w+))/;
/** What nginx escapes in a path, and in a query parameter. */
export const UNSAFE_IN_PATH = /[^\w!$&'()*+,./:;=@[\]~-]/g;
export const UNSAFE_IN_QUERY = /[^\w!$'()*,./:=@[\]~-]/g;

/** The value of the first pair with the name, in a text such as "a=1&b=2". */
function valueIn(text: string, separator: string, name: string): string | undefined {
  const pair = text.split(separator).find((each) => each.trimStart().startsWith(`${name}=`));
  return pair?.slice(pair.indexOf("=") + 1);
}

export const cookieOf = (headers: readonly string[], name: string): string | undefined =>
  valueIn(fieldValue(headers, "cookie") ?? "", ";", name);

const rows: readonly (readonly [names: string, value: Template])[] = [
  ["req_id request_id", ({ id }) => id],
  ["request_method", ({ method }) => method],
  ["scheme pass_access_scheme", ({ scheme }) => scheme],
  ["http_host best_http_host", ({ authority }) => authority],
  ["host server_name", ({ host }) => host],
  ["server_port pass_port", ({ port }) => String(port)],
  ["remote_addr binary_remote_addr", ({ ip }) => ip],
  ["request_uri", ({ path, query }) => path + query],
  ["escaped_request_uri", ({ path, query }) => percentEncode(path + query, /[^\w.~-]/g)],
  ["uri", ({ path }) => percentEncode(decodedPath(path), UNSAFE_IN_PATH)],
  ["args query_string", ({ query }) => query.slice(1)],
  ["is_args", ({ query }) => (query.length > 1 ? "?" : "")],
  ["namespace", ({ namespace }) => namespace],
  ["ingress_name", ({ ingress }) => ingress],
  ["service_name", ({ service }) => service],
];
const byName = new Map(
  rows.flatMap(([names, value]) => names.split(" ").map((name) => [name, value] as const)),
);

function variable(name: string): Template {
  const known = byName.get(name);
  if (known) return known;
  if (/^\d+$/.test(name)) return (_, groups) => groups?.[Number(name)] ?? "";
  const [, kind, key = ""] = /^(http|cookie|arg)_(.+)$/.exec(name) ?? [];
  const header = key.toLowerCase().replaceAll("_", "-");
  if (kind === "http") return ({ headers }) => fieldValue(headers, header) ?? "";
  if (kind === "cookie") return ({ headers }) => cookieOf(headers, key) ?? "";
  if (kind === "arg") return ({ query }) => valueIn(query.slice(1), "&", key) ?? "";
  throw new UnsupportedValue(`the variable $${name} is not supported`);
}

/** Replaces the variables that name groups of a path: by their numbers, or else by nothing. */
export const withGroupNumbers = (
  text: string,
  names: ReadonlySet<string>,
  numbers: ReadonlyMap<string, number>,
): string =>
  text.replace(new RegExp(VARIABLE, "g"), (whole, braced?: string, bare?: string) => {
    const name = braced ?? bare!;
    if (!names.has(name)) return whole;
    return numbers.has(name) ? `\${${numbers.get(name)}}` : "";
  });

/**
 * Compiles a template. Its output never contains control characters.
 * @param text Latin-1
 * @throws {UnsupportedValue}
 */
export function compileTemplate(text: string): Template {
  if (INVALID_VALUE.test(text)) throw new UnsupportedValue("it has a control character");
  if (text.length > MAX_LENGTH) throw new UnsupportedValue(`it is longer than ${MAX_LENGTH} bytes`);
  // split() yields triples: the literal text before a variable, then the two capture groups of
  // VARIABLE.
  const pieces: (string | undefined)[] = text.split(VARIABLE);
  if (pieces.length > 3 * MAX_VARIABLES + 1)
    throw new UnsupportedValue(`it has more than ${MAX_VARIABLES} variables`);
  const parts = pieces.flatMap((piece, i): Template[] =>
    !piece ? [] : [i % 3 === 0 ? () => piece : variable(piece)],
  );
  return (variables, groups) => parts.map((part) => part(variables, groups)).join("");
}
