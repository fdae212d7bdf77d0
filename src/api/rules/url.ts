// Parses URLs as Go's net/url does. JavaScript's URL class is unsuitable, because it accepts
// different inputs and normalizes them.

import { Buffer } from "../../platform/buffer.ts";
import { parseAddress } from "./ip.ts";

/** Absent parts are empty. Only the host is unescaped. */
export interface UrlParts {
  readonly scheme: string;
  /** The userinfo before the "@", or undefined if the URL has none. */
  readonly user: string | undefined;
  /** The host, including the port. */
  readonly host: string;
  readonly path: string;
  readonly query: string;
  readonly fragment: string;
}

const BAD_ESCAPE = /%(?![\da-f]{2}).{0,2}/is;
/**
 * Matches an invalid character or escape in a host. Only "%" and non-ASCII bytes may be
 * percent-encoded.
 */
const BAD_IN_HOST = /%(?!25|[89a-f][\da-f]).{0,2}|[ #\\^`{|}]/is;

function cut(text: string, separator: string): [before: string, after: string] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}

/** The unescaped bytes, one per character. */
const bytesOf = (text: string): string =>
  Buffer.from(text)
    .toString("latin1")
    .replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

const unescaped = (text: string): string => Buffer.from(bytesOf(text), "latin1").toString();

function escapeProblem(text: string, pattern = BAD_ESCAPE): string | undefined {
  const [bad] = pattern.exec(text) ?? [];
  if (bad === undefined) return undefined;
  return bad.startsWith("%")
    ? `invalid URL escape ${JSON.stringify(bad)}`
    : `invalid character ${JSON.stringify(bad)} in host name`;
}

function hostProblem(host: string): string | undefined {
  if (host.lastIndexOf("[") > 0) return "invalid IP-literal";
  const isLiteral = host.startsWith("[");
  if (isLiteral && !host.includes("]")) return "missing ']' in host";
  const portAt = isLiteral ? host.lastIndexOf("]") + 1 : host.lastIndexOf(":");
  const port = portAt < 0 ? "" : host.slice(portAt);
  if (!/^(:\d*)?$/.test(port)) return `invalid port ${JSON.stringify(port)} after host`;
  const problem = escapeProblem(host, BAD_IN_HOST);
  if (problem || !isLiteral) return problem;
  return parseAddress(host.slice(1, portAt - 1).replace(/%25.+/s, ""))?.family === "IPv6"
    ? undefined
    : "invalid IP-literal";
}

const userProblem = (user = ""): string | undefined =>
  /[^\w.:~!$&'()*+,;=%@-]/.test(user) ? "net/url: invalid userinfo" : escapeProblem(user);

function split(text: string, isRequest: boolean): UrlParts | string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is refused
  if (/[\x00-\x1f\x7f]/.test(text)) return "net/url: invalid control character in URL";
  if (text === "" && isRequest) return "empty url";
  if (text.startsWith(":")) return "missing protocol scheme";
  const [prefix = "", scheme = ""] = /^([a-z][a-z\d+.-]*):/i.exec(text) ?? [];
  const [rest, query] = cut(text.slice(prefix.length), "?");
  const url: UrlParts = {
    scheme: scheme.toLowerCase(),
    user: undefined,
    host: "",
    path: rest,
    query,
    fragment: "",
  };
  if (!rest.startsWith("/") && text !== "*") {
    if (scheme) return { ...url, path: "" };
    if (isRequest) return "invalid URI for request";
    if (cut(rest, "/")[0].includes(":")) return "first path segment in URL cannot contain colon";
  }
  const hasAuthority =
    rest.startsWith("//") && (scheme !== "" || (!isRequest && !rest.startsWith("///")));
  if (!hasAuthority) return escapeProblem(rest) ?? url;
  const [, user, host = "", path = ""] = /^\/\/(?:([^/]*)@)?([^/]*)(.*)$/s.exec(rest)!;
  return (
    hostProblem(host) ??
    userProblem(user) ??
    escapeProblem(path) ?? { ...url, user, host: unescaped(host), path }
  );
}

const toParseResult = (text: string, result: UrlParts | string): UrlParts | SyntaxError =>
  typeof result === "string" ? new SyntaxError(`parse ${JSON.stringify(text)}: ${result}`) : result;

/** As url.ParseRequestURI: an absolute URL or path, in which "#" starts no fragment. */
export const parseRequestUri = (text: string): UrlParts | SyntaxError =>
  toParseResult(text, split(text, true));

/** OpenAPI's format "uri", and CEL's isURL. */
export const isRequestUri = (text: string): boolean => typeof split(text, true) !== "string";

/** As url.Parse: the URL may be relative. */
export function parseUrl(text: string): UrlParts | SyntaxError {
  const [start, fragment] = cut(text, "#");
  const url = split(start, false);
  return typeof url === "string"
    ? toParseResult(start, url)
    : toParseResult(text, escapeProblem(fragment) ?? { ...url, fragment });
}

/** The path as it was written if that is a valid encoding, and otherwise its canonical encoding. */
export function escapedPath({ path }: UrlParts): string {
  if (!/[^\w.~$&+,/:;=@%!'()*[\]-]/.test(path)) return path;
  return bytesOf(path).replace(
    /[^\w.~$&+,/:;=@-]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}

/** The values of each query parameter. Leaves out pairs with a semicolon or an invalid escape. */
export function queryValues({ query }: UrlParts): Map<string, string[]> {
  const values = new Map<string, string[]>();
  for (const pair of query.split("&")) {
    if (pair === "" || pair.includes(";") || BAD_ESCAPE.test(pair)) continue;
    const [key = "", value = ""] = cut(pair.replaceAll("+", " "), "=").map(unescaped);
    if (!values.has(key)) values.set(key, []);
    values.get(key)!.push(value);
  }
  return values;
}
