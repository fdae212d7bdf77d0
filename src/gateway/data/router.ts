// Finds the rule for a request. Pure.
import { HostMap, specificity } from "../model/hostnames.ts";
import { type Certificate, type Frontend, type Listener, type PathMatch, type Rule, TextTooLong, type ValueMatch } from "../model/table.ts";

/** The parts of a request that rules match on. */
export interface RequestAttributes {
  readonly method: string;
  /** In lower case, without a port. */
  readonly host: string;
  /** Without the query. */
  readonly path: string;
  readonly canonicalPath: string;
  /** With its "?", or empty. */
  readonly query: string;
  readonly headers: readonly string[];
  readonly grpc: boolean;
}

function matchesPath(match: PathMatch, { path: given, canonicalPath: path }: RequestAttributes): boolean {
  if (match.type === "exact") return path === match.value;
  // An expression may be written for either form.
  if (match.type === "regex") return match.value.testExact(given) || (path !== given && match.value.testExact(path));
  const { length } = match.value;
  return length === 0 || (path.startsWith(match.value) && (path.length === length || path[length] === "/"));
}

const matchesValue = ({ value }: ValueMatch, found: string | null): boolean =>
  found !== null && (typeof value === "string" ? found === value : value.testExact(found));

/** A repeated header counts as one with commas between its values (RFC 9110, section 5.3). */
function headerOf({ headers, host }: RequestAttributes, name: string): string | null {
  let found = name === "host" ? host : null;
  for (let i = 0; i < headers.length; i += 2)
    if (headers[i] === name) found = found === null ? headers[i + 1]! : `${found},${headers[i + 1]}`;
  return found;
}

function matches({ hostname, match }: Rule, subject: RequestAttributes): boolean {
  const { host } = subject;
  if (match.oneLabel && hostname[0] === "*" && host.indexOf(".") !== host.length - hostname.length + 1) return false;
  if ((match.grpc && !subject.grpc) || (match.method && match.method !== subject.method)) return false;
  if (!matchesPath(match.path, subject)) return false;
  if (match.headers && !match.headers.every((header) => matchesValue(header, headerOf(subject, header.name)))) return false;
  if (!match.query) return true;
  const query = new URLSearchParams(subject.query);
  return match.query.every((parameter) => matchesValue(parameter, query.get(parameter.name)));
}

const byHostname = (rules: readonly Rule[]) => new HostMap(Map.groupBy(rules, ({ hostname }) => hostname));

class VirtualHost {
  readonly #hostname: string;
  readonly #rules: HostMap<Rule[]>;
  readonly #defaults: HostMap<Rule[]>;

  constructor({ hostname, rules, defaults }: Listener) {
    this.#hostname = hostname;
    this.#rules = byHostname(rules);
    this.#defaults = byHostname(defaults);
  }

  match(subject: RequestAttributes): RankedRule | undefined {
    const first = (rules: readonly Rule[]) => rules.find((rule) => matches(rule, subject));
    const rule = this.#rules.find(subject.host, first);
    if (rule) return { rule, rank: Math.max(specificity(rule.hostname), specificity(this.#hostname)) };
    const fallback = this.#defaults.find(subject.host, first);
    return fallback && { rule: fallback, rank: -1 };
  }
}

interface RankedRule {
  readonly rule: Rule;
  /** The specificity of the matching hostname. */
  readonly rank: number;
}

/** Routes for one frontend, or for several that share a host port. The most specific hostname wins. */
export class Router {
  readonly #frontends: readonly HostMap<VirtualHost>[];
  readonly #certificates: HostMap<readonly Certificate[]>;

  constructor(frontends: readonly Frontend[]) {
    this.#frontends = frontends.map(({ listeners }) => new HostMap(new Map(listeners.map((l) => [l.hostname, new VirtualHost(l)]))));
    const certificates = new Map<string, readonly Certificate[]>();
    for (const frontend of frontends)
      for (const [hostname, more] of frontend.certificates) certificates.set(hostname, [...(certificates.get(hostname) ?? []), ...more]);
    this.#certificates = new HostMap(certificates);
  }

  /** @param serverName the SNI name. If it selects a different listener than the request's host, the request is misdirected. */
  match(subject: RequestAttributes, serverName?: string): Rule | "misdirected" | "too long" | undefined {
    try {
      return this.#match(subject, serverName);
    } catch (error) {
      if (error instanceof TextTooLong) return "too long";
      throw error;
    }
  }

  #match(subject: RequestAttributes, serverName: string | undefined): Rule | "misdirected" | undefined {
    let best: RankedRule | undefined;
    let misdirected = false;
    for (const listeners of this.#frontends) {
      const listener = listeners.get(subject.host);
      if (listener && serverName && listeners.get(serverName) !== listener) misdirected = true;
      else {
        const found = listener?.match(subject);
        if (found && (!best || found.rank > best.rank)) best = found;
      }
    }
    return best?.rule ?? (misdirected ? "misdirected" : undefined);
  }

  /** @param serverName in lower case; "" if the client sent none */
  certificate(serverName: string): Certificate | undefined {
    const candidates = this.#certificates.get(serverName);
    return (serverName && candidates?.find((certificate) => certificate.covers(serverName))) || candidates?.[0];
  }
}
