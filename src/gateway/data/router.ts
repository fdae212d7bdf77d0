// Finds the rule for a request. Pure.
import { HostMap, specificity, wildcardOf } from "../model/hostnames.ts";
import type {
  Certificate,
  Frontend,
  Listener,
  PathMatch,
  Rule,
  ValueMatch,
} from "../model/table.ts";
import { matchesValue, type RegexBudget } from "./budget.ts";

/** The parts of a request that rules match on. */
export interface RequestAttributes extends RegexBudget {
  readonly method: string;
  /** In lower case, without a port. */
  readonly host: string;
  /** Without the query. */
  readonly path: string;
  readonly canonicalPath: string;
  /** The query string with its "?", or empty. */
  readonly query: string;
  readonly headers: readonly string[];
  readonly grpc: boolean;
  /** Parsed for the first rule that needs them. */
  headerValues?: ReadonlyMap<string, string>;
  parameters?: ReadonlyMap<string, string>;
}

function matchesPath(match: PathMatch, attributes: RequestAttributes): boolean {
  const { path: rawPath, canonicalPath: path } = attributes;
  switch (match.type) {
    case "prefix": {
      const { length } = match.value;
      return (
        length === 0 ||
        (path.startsWith(match.value) && (path.length === length || path[length] === "/"))
      );
    }
    case "start":
      return path.startsWith(match.value);
    case "regex":
      return (
        matchesValue(attributes, match.value, rawPath) ||
        (path !== rawPath && matchesValue(attributes, match.value, path))
      );
    default:
      return matchesValue(attributes, match.value, path);
  }
}

/** A repeated header counts as one with commas between its values (RFC 9110, section 5.3). */
function headersOf({ headers, host }: RequestAttributes): Map<string, string> {
  const values = new Map([["host", host]]);
  for (let i = 0; i < headers.length; i += 2) {
    const before = values.get(headers[i]!);
    values.set(headers[i]!, before === undefined ? headers[i + 1]! : `${before},${headers[i + 1]}`);
  }
  return values;
}

/** Parses the query. If a parameter is repeated, its first value is used. */
const parametersOf = ({ query }: RequestAttributes): Map<string, string> =>
  new Map([...new URLSearchParams(query)].reverse());

const matchesAll = (
  required: readonly ValueMatch[],
  values: ReadonlyMap<string, string>,
  budget: RegexBudget,
): boolean =>
  required.every(
    ({ name, value }) => values.has(name) && matchesValue(budget, value, values.get(name)!),
  );

function matches({ hostname, match }: Rule, attributes: RequestAttributes): boolean {
  const { host } = attributes;
  if (
    match.singleLabelWildcard &&
    hostname[0] === "*" &&
    host.indexOf(".") !== host.length - hostname.length + 1
  )
    return false;
  if ((match.grpc && !attributes.grpc) || (match.method && match.method !== attributes.method))
    return false;
  if (!matchesPath(match.path, attributes)) return false;
  if (match.headers) {
    attributes.headerValues ??= headersOf(attributes);
    if (!matchesAll(match.headers, attributes.headerValues, attributes)) return false;
  }
  if (!match.query) return true;
  attributes.parameters ??= parametersOf(attributes);
  return matchesAll(match.query, attributes.parameters, attributes);
}

const byHostname = (rules: readonly Rule[]) =>
  new HostMap(Map.groupBy(rules, ({ hostname }) => hostname));

class VirtualHost {
  readonly #hostname: string;
  readonly #rules: HostMap<Rule[]>;
  readonly #defaults: HostMap<Rule[]>;

  constructor({ hostname, rules, defaults }: Listener) {
    this.#hostname = hostname;
    this.#rules = byHostname(rules);
    this.#defaults = byHostname(defaults);
  }

  match(attributes: RequestAttributes): RankedRule | undefined {
    const first = (rules: readonly Rule[]) => rules.find((rule) => matches(rule, attributes));
    const { host } = attributes;
    const rule = this.#rules.find(host, first) ?? this.#defaults.find(host, first);
    if (!rule) return undefined;
    const rank = Math.max(specificity(rule.hostname), specificity(this.#hostname));
    return { rule, rank: rule.isDefault ? -1 : rank };
  }
}

interface RankedRule {
  readonly rule: Rule;
  /** The specificity of the matching hostname. */
  readonly rank: number;
}

interface HostCertificates {
  readonly certificates: readonly Certificate[];
  /** Set if the pattern is a wildcard for one label. */
  readonly wildcard: string | undefined;
}

/**
 * Routes for one frontend, or for several that share a host port. The most specific hostname wins.
 */
export class Router {
  readonly #frontends: readonly HostMap<VirtualHost>[];
  readonly #certificates: HostMap<readonly HostCertificates[]>;

  constructor(frontends: readonly Frontend[]) {
    this.#frontends = frontends.map(
      ({ listeners }) =>
        new HostMap(new Map(listeners.map((l) => [l.hostname, new VirtualHost(l)]))),
    );
    const byPattern = new Map<string, HostCertificates[]>();
    for (const frontend of frontends)
      for (const [pattern, certificates] of frontend.certificates) {
        const wildcard = frontend.singleLabelWildcard && pattern[0] === "*" ? pattern : undefined;
        byPattern.getOrInsert(pattern, []).push({ certificates, wildcard });
      }
    this.#certificates = new HostMap(byPattern);
  }

  /**
   * @param serverName the SNI name. If it selects a different listener than the request's host, the
   *   request is misdirected.
   * @throws {BadRequest}
   */
  match(attributes: RequestAttributes, serverName?: string): Rule | "misdirected" | undefined {
    let best: RankedRule | undefined;
    let misdirected = false;
    for (const listeners of this.#frontends) {
      const listener = listeners.get(attributes.host);
      if (listener && serverName && listeners.get(serverName) !== listener) misdirected = true;
      else {
        const found = listener?.match(attributes);
        if (found && (!best || found.rank > best.rank)) best = found;
      }
    }
    return best?.rule ?? (misdirected ? "misdirected" : undefined);
  }

  /** @param serverName in lower case; "" if the client sent none */
  certificate(serverName: string): Certificate | undefined {
    const candidates = this.#certificates.find(serverName, (all) => {
      const matching = all.filter(
        ({ wildcard }) => !wildcard || wildcard === wildcardOf(serverName),
      );
      return matching.length > 0 ? matching.flatMap((each) => each.certificates) : undefined;
    });
    return (
      (serverName && candidates?.find((certificate) => certificate.matchesHost(serverName))) ||
      candidates?.[0]
    );
  }
}
