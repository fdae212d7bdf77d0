// The rules of all served Ingresses. None changes a host for which it has no rule.

import type * as networking from "../../api/gen/networking/v1.ts";
import { keyOf } from "../../client/resources.ts";
import { UnsupportedValue } from "../model/errors.ts";
import { hostsOf, wildcardOf } from "../model/hostnames.ts";
import { ingresses } from "../model/ownership.ts";
import { percentEncode } from "../model/paths.ts";
import type {
  Action,
  Backend,
  FilterStep,
  Listener,
  Rule,
  RuleSource,
  Target,
} from "../model/table.ts";
import { compileTemplate } from "../model/template.ts";
import { foreignAnnotations, isCanary } from "./annotations.ts";
import { type ClosedHost, closedHosts } from "./closed-hosts.ts";
import { IngressCertificates } from "./ingress-certificates.ts";
import {
  invalidRegexFallbackPath,
  literalPath,
  type RankedPath,
  regexPath,
  withoutSlash,
} from "./ingress-paths.ts";
import { exactPath, toByteString } from "./matches.ts";
import type { Plan, Snapshot } from "./model.ts";
import { type Affinity, backendsOf } from "./nginx-balancing.ts";
import { type IngressOptions, readIngressOptions } from "./nginx-options.ts";
import { literalPrefix } from "./pattern.ts";
import { isProblem, resolveBackend } from "./references.ts";
import { RESTRICTION_REMEDY } from "./refusal.ts";

/**
 * As in ingress-nginx, an ACME challenge path needs neither HTTPS nor a password, so that a
 * certificate can be issued.
 */
const ACME_PATH = "/.well-known/acme-challenge";
const LOOKS_LIKE_REGEX = /[*(|[^]|\.\+/;

/** A rule before it is compiled. */
interface Entry {
  readonly options: IngressOptions;
  /** The path. As in ingress-nginx, an empty one becomes "/". */
  readonly path: string;
  /** Undefined for the paths that no rule of an ingress-nginx host serves. */
  readonly backend: networking.IngressBackend | undefined;
  canary?: Entry;
}

interface PathEntry extends Entry {
  readonly host: string;
  readonly ingressPath: networking.HTTPIngressPath;
}

const pathsOf = ({ spec }: networking.Ingress) =>
  (spec?.rules ?? []).flatMap(({ host = "", http }) =>
    (http?.paths ?? []).map((path) => ({ host, path })),
  );
const sourceOf = ({ metadata: { namespace = "", name = "" } }: networking.Ingress): RuleSource => ({
  kind: "Ingress",
  namespace,
  name,
});

const anyPath: Rule["match"] = { path: { type: "prefix", value: "" }, singleLabelWildcard: true };

const ROOT: networking.HTTPIngressPath = { path: "/", pathType: "Prefix", backend: {} };

const addSlash: FilterStep = {
  type: "redirectTo",
  status: 301,
  location: compileTemplate("$scheme://$http_host$uri/$is_args$args"),
};

const exactly = (hostname: string, path: string, action: Action): Rule => ({
  hostname,
  match: { path: exactPath(path), singleLabelWildcard: true },
  action,
});

const redirecting = (ingress: networking.Ingress, redirect: FilterStep): Action => ({
  source: sourceOf(ingress),
  targets: [{ weight: 1, filters: [redirect], backend: 500 }],
  policy: {},
});

/** The order of nginx's locations: the longest path first, and then the last in the alphabet. */
const byLocation = ({ path: a }: Entry, { path: b }: Entry): number =>
  b.length - a.length || Number(a < b) - Number(a > b);

const unavailable = (ingress: networking.Ingress, unavailableReason: string): Action => ({
  source: sourceOf(ingress),
  targets: [{ weight: 1, filters: [], backend: 503 }],
  policy: {},
  unavailableReason,
});

/**
 * Whether the set contains the host itself or a matching wildcard, such as *.example.com for
 * app.example.com.
 */
const hasHost = (hostnames: ReadonlySet<string>, host: string): boolean =>
  host !== "" && (hostnames.has(host) || hostnames.has(wildcardOf(host)));

export class IngressTable {
  readonly certificates: IngressCertificates;
  readonly #snapshot: Snapshot;
  readonly #plan: Plan;
  /** The paths of all served Ingresses, keyed by `pathId`. */
  readonly #paths = new Map<string, PathEntry>();
  /** The default backend of each host. */
  readonly #defaults = new Map<string, Entry>();
  /**
   * The hosts of ingress-nginx's classes, each with the entry for its remaining paths. As the
   * servers of nginx, they leave no request to the rules for a wildcard or for any host.
   */
  readonly #servers = new Map<string, Entry>();
  /** The redirect of each host's root, from an Ingress that has no ingress-nginx class. */
  readonly #appRoots = new Map<string, IngressOptions>();
  readonly #regexHosts = new Set<string>();
  readonly #closedHosts: ReadonlyMap<string, ClosedHost>;

  /**
   * @param served the Ingresses to serve, oldest first, because the oldest Ingress wins a path
   *   conflict
   */
  constructor(snapshot: Snapshot, plan: Plan, served: readonly networking.Ingress[]) {
    this.#snapshot = snapshot;
    this.#plan = plan;
    this.certificates = new IngressCertificates(snapshot, (...args) => this.warn(...args));
    this.#closedHosts = closedHosts(snapshot.ignoreRestrictions ? [] : served);
    const hosts = new Set(served.flatMap(hostsOf));
    const canaries: IngressOptions[] = [];
    for (const ingress of served) {
      const options = readIngressOptions(snapshot, plan, ingress, (host) => hasHost(hosts, host));
      if (!options.unavailableReason) this.#warnOfClosedHosts(ingress);
      if (options.canary) canaries.push(options);
      else if (!isCanary(ingress)) this.#add(options);
      else
        this.warn(
          ingress,
          "UnsupportedAnnotation",
          "Sending no requests to this canary Ingress: use an HTTPRoute with weights",
        );
    }
    this.#completeServers();
    for (const options of canaries) this.#addCanary(options);
  }

  warn(object: networking.Ingress, reason: string, message: string): void {
    this.#plan.warnings.push({ collection: ingresses, object, reason, message });
  }

  listener(): Listener {
    const entries = [...this.#paths.values()].sort(byLocation);
    const ranked = entries.map((entry) => this.#rankedRule(entry));
    const [exact, wider] = [true, false].map((isExact) =>
      ranked
        .filter(({ rule }) => (rule.match.path.type === "exact") === isExact)
        .sort((a, b) => b.rank - a.rank)
        .map(({ rule }) => rule),
    );
    const defaultRules = (byHost: ReadonlyMap<string, Entry>): Rule[] =>
      [...byHost].map(([hostname, entry]) => ({
        hostname,
        match: anyPath,
        action: this.#action(entry, hostname),
        isDefault: true,
      }));
    return {
      hostname: "",
      rules: [
        ...this.#appRootRules(entries),
        ...exact!,
        ...this.#slashRules(entries),
        ...wider!,
        ...this.#closingRules(),
        ...defaultRules(this.#servers),
      ],
      defaults: defaultRules(this.#defaults),
    };
  }

  /** In ingress-nginx, `app-root` comes with a location, and so the first location's wins. */
  #appRootRules(entries: readonly PathEntry[]): Rule[] {
    const located = [
      ...entries.map((entry) => [entry.host, entry] as const),
      ...this.#servers,
    ].flatMap(([host, { options }]) =>
      options.useNginxDefaults ? [[host, options] as const] : [],
    );
    return [...this.#appRoots, ...located].flatMap(([host, { ingress, filters }]) =>
      filters.appRoot ? exactly(host, "/", redirecting(ingress, filters.appRoot)) : [],
    );
  }

  /** nginx redirects /docs to a location /docs/, unless /docs is a location too. */
  #slashRules(entries: readonly PathEntry[]): Rule[] {
    return entries.flatMap(({ host, path, options }) => {
      const bare = withoutSlash(path);
      if (!bare || !options.useNginxDefaults || this.#regexHosts.has(host)) return [];
      if (this.#paths.has(pathId(host, { ...ROOT, path: bare }, options))) return [];
      return exactly(host, bare, redirecting(options.ingress, addSlash));
    });
  }

  /**
   * Without these, the other paths of a closed host would go to the rules for a wildcard or for any
   * host.
   */
  #closingRules(): Rule[] {
    return [...this.#closedHosts]
      .filter(([hostname]) => hostname !== "")
      .map(([hostname, { ingress, unavailableReason }]) => ({
        hostname,
        match: anyPath,
        action: unavailable(ingress, unavailableReason),
      }));
  }

  #warnOfClosedHosts(ingress: networking.Ingress): void {
    for (const host of new Set(hostsOf(ingress))) {
      const closed = this.#closedHosts.get(host);
      if (!closed) continue;
      const cause = `${closed.unavailableReason} of Ingress ${keyOf(closed.ingress)}`;
      this.warn(
        ingress,
        "UnenforcedRestriction",
        `Responding with 503 for ${host || "*"}, because ${cause}. ${RESTRICTION_REMEDY}`,
      );
    }
  }

  #add(options: IngressOptions): void {
    const { ingress, filters } = options;
    for (const { host, path: ingressPath } of pathsOf(ingress)) {
      const path = ingressPath.path || "/";
      const id = pathId(host, ingressPath, options);
      const owner = (this.#paths.get(id) ?? this.#catchAllAt(id, options))?.options.ingress;
      if (owner)
        this.warn(
          ingress,
          "PathConflict",
          `Ignoring ${host}${path}, which Ingress ${keyOf(owner)} already defines`,
        );
      else this.#paths.set(id, { options, path, backend: ingressPath.backend, host, ingressPath });
      if (!owner && filters.isRegex(path)) this.#regexHosts.add(host);
    }
    if (options.useNginxDefaults) this.certificates.addAsNginx(ingress);
    else this.certificates.add(ingress);
    for (const host of new Set(hostsOf(ingress))) this.#addHost(options, host);
  }

  #catchAllAt(id: string, options: IngressOptions): Entry | undefined {
    const entry = this.#defaults.get("");
    const isRoot = options.useNginxDefaults && id === pathId("", ROOT, options);
    return isRoot && entry?.options.useNginxDefaults ? entry : undefined;
  }

  #addHost(options: IngressOptions, host: string): void {
    const { ingress, filters, useNginxDefaults } = options;
    const { defaultBackend: backend, rules } = ingress.spec ?? {};
    const entry: Entry = { options, path: "/", backend };
    if (!useNginxDefaults) {
      if (filters.appRoot) this.#appRoots.getOrInsert(host, options);
      if (backend) this.#addDefault(host, entry);
    } else if (!rules?.length) {
      // There, the oldest Ingress without rules even replaces the path / of a rule without a host.
      if (this.#addDefault(host, entry)) this.#paths.delete(pathId(host, ROOT, options));
    } else if ((host === "" || this.#servers.getOrInsert(host, entry) !== entry) && backend) {
      const taker =
        host === "" ? "only an Ingress without rules" : "only the host's oldest Ingress";
      const message = `Ignoring the default backend for ${host || "*"}: as in ingress-nginx, ${taker} sets it`;
      this.warn(ingress, "PathConflict", message);
    }
  }

  /** Returns whether the entry is the host's first. */
  #addDefault(host: string, entry: Entry): boolean {
    const first = this.#defaults.getOrInsert(host, entry);
    if (first !== entry)
      this.warn(
        entry.options.ingress,
        "PathConflict",
        `Ignoring the default backend for ${host || "*"}, which Ingress ${keyOf(first.options.ingress)} already sets`,
      );
    return first === entry;
  }

  /** Gives the remaining paths of each server to a path / or to another class's default backend. */
  #completeServers(): void {
    for (const [host, entry] of this.#servers)
      if (this.#paths.has(pathId(host, ROOT, entry.options))) this.#servers.delete(host);
      else if (entry.options.filters.isRegex("/")) this.#regexHosts.add(host);
    for (const [host, entry] of this.#defaults)
      if (this.#servers.has(host) && !this.#servers.get(host)!.backend)
        this.#servers.set(host, entry);
  }

  #addCanary(options: IngressOptions): void {
    const { ingress } = options;
    const attach = (
      primary: Entry | undefined,
      what: string,
      backend: networking.IngressBackend,
    ) => {
      if (primary && !primary.canary) primary.canary = { options, path: primary.path, backend };
      else
        this.warn(
          ingress,
          "PathConflict",
          `Ignoring ${what}: ${primary ? "it has a canary already" : "a canary needs another Ingress that has it"}`,
        );
    };
    for (const { host, path } of pathsOf(ingress))
      attach(this.#paths.get(pathId(host, path, options)), host + (path.path || "/"), path.backend);
    const backend = ingress.spec?.defaultBackend;
    const [host] = hostsOf(ingress);
    const primary = this.#servers.get(host!) ?? this.#defaults.get(host!);
    if (backend) attach(primary?.backend && primary, "the default backend", backend);
    const ignored = foreignAnnotations({ metadata: { annotations: options.unhandledAnnotations } });
    if (ignored.length > 0)
      this.warn(
        ingress,
        "UnsupportedAnnotation",
        `Ignoring annotations of a canary: ${ignored.join(", ")}`,
      );
  }

  #rankedRule(entry: PathEntry): { rule: Rule; rank: number } {
    const { options, path, host: hostname, ingressPath } = entry;
    const ranked = ({ match, rank }: RankedPath, action: Action) => ({
      rule: { hostname, match: { path: match, singleLabelWildcard: true }, action },
      rank,
    });
    if (!options.isForNginx || !this.#regexHosts.has(hostname)) {
      if (LOOKS_LIKE_REGEX.test(path)) {
        const remedy = `For a prefix, write ${literalPrefix(path.replace(/\*$/, "")) || "/"}; for an expression, set nginx.ingress.kubernetes.io/use-regex`;
        this.warn(
          options.ingress,
          "LiteralPath",
          `The path ${path} has no wildcards, and matches only those characters. ${remedy}`,
        );
      }
      return ranked(
        literalPath(ingressPath, options.useNginxDefaults),
        this.#action(entry, hostname),
      );
    }
    try {
      // A prefix leaves its own path to an Exact one, also when both then become expressions.
      const exactId = pathId(hostname, { ...ingressPath, pathType: "Exact" }, options);
      const isBelow =
        (this.#paths.get(exactId) ?? entry) !== entry && !options.filters.isRegex(path);
      const { match } = regexPath(isBelow ? path.replace(/\/?$/, "/") : path);
      return ranked({ ...regexPath(path), match }, this.#action(entry, hostname));
    } catch (error) {
      if (!(error instanceof UnsupportedValue)) throw error;
      this.warn(
        options.ingress,
        "InvalidPath",
        `Responding with 503 below ${literalPrefix(path) || "/"}. ${error.message}`,
      );
      const unavailableReason = "the Ingress has a path that is not a valid RE2 expression";
      return ranked(
        invalidRegexFallbackPath(path),
        unavailable(options.ingress, unavailableReason),
      );
    }
  }

  /** @throws {UnsupportedValue} */
  #action(entry: Entry, host: string): Action {
    const { options, path, canary } = entry;
    const { access, affinity, connection } = options;
    const isAcme = path.startsWith(ACME_PATH);
    const closed = this.#closedHosts.get(host);
    const unavailableReason =
      options.unavailableReason ??
      (isAcme && closed?.allowsAcme ? undefined : closed?.unavailableReason);
    const filters = options.filters.stepsFor(
      toByteString(path),
      isAcme ? "exempt" : this.certificates.hasTls(host),
    );
    const target = (targetEntry: Entry, { hashBy, cookie }: Affinity): Target => {
      if (!targetEntry.backend) return { weight: 1, filters, backend: 404 };
      const found = this.#backend(targetEntry.options.ingress, targetEntry.backend);
      const cookiePath = options.filters.isRegex(path)
        ? "/"
        : percentEncode(toByteString(path), /[^!-:<-~]/g);
      return {
        weight: 1,
        filters,
        ...backendsOf(found, connection),
        hashBy,
        cookie: cookie?.(found, cookiePath),
      };
    };
    const action: Action = {
      source: sourceOf(options.ingress),
      targets: [target(entry, affinity)],
      policy: connection.policy,
      unavailableReason,
      access: access && isAcme ? { ...access, basic: undefined, external: undefined } : access,
    };
    if (!canary) return action;
    const { isSticky, ...selection } = canary.options.canary!;
    const canaryAffinity = canary.options.affinity;
    return {
      ...action,
      canary: {
        ...selection,
        target: target(canary, {
          ...canaryAffinity,
          cookie: (isSticky && affinity.cookie) || canaryAffinity.cookie,
        }),
      },
    };
  }

  #backend(ingress: networking.Ingress, { service }: networking.IngressBackend): Backend | 503 {
    const found = service
      ? resolveBackend(
          this.#snapshot,
          `${ingress.metadata.namespace}/${service.name}`,
          service.port?.name || service.port?.number,
        )
      : { reason: "InvalidKind", message: "Resource backends are not supported" };
    if (!isProblem(found)) return found;
    this.warn(ingress, "InvalidBackend", found.message);
    return 503;
  }
}

/**
 * Returns a key made of the host, match type and path. Two Ingress paths conflict if they have the
 * same key.
 */
function pathId(
  host: string,
  path: networking.HTTPIngressPath,
  { useNginxDefaults }: IngressOptions,
): string {
  const { match } = literalPath(path, useNginxDefaults);
  return `${host} ${match.type} ${match.value}`;
}
