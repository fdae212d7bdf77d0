// The rules and certificates of all served Ingresses.

import type * as networking from "../../api/gen/networking/v1.ts";
import { keyOf } from "../../client/resources.ts";
import { UnsupportedValue } from "../model/errors.ts";
import { ingresses } from "../model/ownership.ts";
import { percentEncode } from "../model/paths.ts";
import type {
  Action,
  Backend,
  Certificate,
  FilterStep,
  Listener,
  Rule,
  RuleSource,
  Target,
} from "../model/table.ts";
import { foreignAnnotations, isCanary } from "./annotations.ts";
import { type ClosedHost, closedHosts } from "./closed-hosts.ts";
import {
  invalidRegexFallbackPath,
  literalPath,
  type RankedPath,
  regexPath,
} from "./ingress-paths.ts";
import { toByteString } from "./matches.ts";
import type { Plan, Snapshot } from "./model.ts";
import { type Affinity, backendsOf } from "./nginx-balancing.ts";
import { type IngressOptions, readIngressOptions } from "./nginx-options.ts";
import { literalPrefix } from "./pattern.ts";
import { isProblem, resolveBackend, resolveSecret } from "./references.ts";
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
  readonly backend: networking.IngressBackend;
  canary?: Entry;
}

const hostsOf = ({ spec }: networking.Ingress): string[] =>
  spec?.rules?.length ? spec.rules.map(({ host = "" }) => host) : [""];
const tlsHostsOf = (ingress: networking.Ingress, { hosts }: networking.IngressTLS): string[] =>
  hosts?.length ? hosts : hostsOf(ingress);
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
  host !== "" && (hostnames.has(host) || hostnames.has(host.replace(/^[^.]+/, "*")));

export class IngressTable {
  readonly certificates = new Map<string, Certificate[]>();
  readonly #snapshot: Snapshot;
  readonly #plan: Plan;
  /** The paths of all served Ingresses, keyed by `pathId`. */
  readonly #paths = new Map<
    string,
    Entry & { host: string; ingressPath: networking.HTTPIngressPath }
  >();
  readonly #defaults: Entry[] = [];
  readonly #appRoots = new Map<string, Rule>();
  readonly #regexHosts = new Set<string>();
  readonly #tlsHosts = new Set<string>();
  readonly #closedHosts: ReadonlyMap<string, ClosedHost>;

  /**
   * @param served the Ingresses to serve, oldest first, because the oldest Ingress wins a path
   *   conflict
   */
  constructor(snapshot: Snapshot, plan: Plan, served: readonly networking.Ingress[]) {
    this.#snapshot = snapshot;
    this.#plan = plan;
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
    for (const options of canaries) this.#addCanary(options);
  }

  warn(object: networking.Ingress, reason: string, message: string): void {
    this.#plan.warnings.push({ collection: ingresses, object, reason, message });
  }

  listener(): Listener {
    const ranked = [...this.#paths.values()].map((entry) =>
      this.#rankedRule(entry, entry.host, entry.ingressPath),
    );
    const defaults = this.#defaults.flatMap((entry) =>
      hostsOf(entry.options.ingress).map((host) => this.#defaultRule(entry, host)),
    );
    // The default backend of an Ingress with rules also serves the hosts that no Ingress names, but
    // that must not lead around a closed host.
    const catchAllRules = this.#defaults
      .filter(
        ({ options }) => !hostsOf(options.ingress).some((host) => this.#closedHosts.has(host)),
      )
      .map((entry) => this.#defaultRule(entry, ""));
    const rules = [
      ...this.#appRoots.values(),
      ...ranked.sort((a, b) => b.rank - a.rank).map(({ rule }) => rule),
    ];
    return {
      hostname: "",
      rules: [...rules, ...this.#closingRules()],
      defaults: [...defaults, ...catchAllRules],
    };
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
      const owner = this.#paths.get(id)?.options.ingress;
      if (owner)
        this.warn(
          ingress,
          "PathConflict",
          `Ignoring ${host}${path}, which Ingress ${keyOf(owner)} already defines`,
        );
      else this.#paths.set(id, { options, path, backend: ingressPath.backend, host, ingressPath });
      if (!owner && filters.isRegex(path)) this.#regexHosts.add(host);
    }
    const { defaultBackend: backend, tls = [] } = ingress.spec ?? {};
    if (backend) this.#defaults.push({ options, path: "/", backend });
    if (filters.appRoot)
      for (const host of hostsOf(ingress)) this.#addAppRoot(ingress, host, filters.appRoot);
    for (const entry of tls) this.#addCertificate(ingress, entry);
  }

  #addAppRoot(ingress: networking.Ingress, hostname: string, redirect: FilterStep): void {
    const action: Action = {
      source: sourceOf(ingress),
      targets: [{ weight: 1, filters: [redirect], backend: 500 }],
      policy: {},
    };
    if (!this.#appRoots.has(hostname))
      this.#appRoots.set(hostname, {
        hostname,
        match: { path: { type: "exact", value: "/" }, singleLabelWildcard: true },
        action,
      });
  }

  #addCertificate(ingress: networking.Ingress, entry: networking.IngressTLS): void {
    const hosts = tlsHostsOf(ingress, entry);
    for (const host of hosts) this.#tlsHosts.add(host);
    if (!entry.secretName) return;
    const certificate = resolveSecret(
      this.#snapshot,
      `${ingress.metadata.namespace}/${entry.secretName}`,
    );
    if (isProblem(certificate))
      return this.warn(
        ingress,
        "InvalidCertificate",
        `${certificate.message}; using a self-signed certificate`,
      );
    for (const host of hosts)
      this.certificates.set(host, [...(this.certificates.get(host) ?? []), certificate]);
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
    if (backend)
      attach(
        this.#defaults.find((entry) => hostsOf(entry.options.ingress).includes(host!)),
        "the default backend",
        backend,
      );
    const ignored = foreignAnnotations({ metadata: { annotations: options.unhandledAnnotations } });
    if (ignored.length > 0)
      this.warn(
        ingress,
        "UnsupportedAnnotation",
        `Ignoring annotations of a canary: ${ignored.join(", ")}`,
      );
  }

  #rankedRule(
    entry: Entry,
    hostname: string,
    ingressPath: networking.HTTPIngressPath,
  ): { rule: Rule; rank: number } {
    const { options, path } = entry;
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
      return ranked(regexPath(path), this.#action(entry, hostname));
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

  #defaultRule(entry: Entry, hostname: string): Rule {
    return { hostname, match: anyPath, action: this.#action(entry, hostname) };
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
      isAcme ? "exempt" : hasHost(this.#tlsHosts, host),
    );
    const target = (targetEntry: Entry, { hashBy, cookie }: Affinity): Target => {
      const found = this.#backend(targetEntry);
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

  #backend({ options: { ingress }, backend: { service } }: Entry): Backend | 503 {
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
