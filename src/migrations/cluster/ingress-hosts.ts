// Up to 0.10, an Ingress also served hosts for which it has no rule.
// The data's format is the same, so only a cluster that still runs tells whether it is that old. Pure.
import type * as networking from "../../api/gen/networking/v1.ts";
import { classNameOf, ingressFilter } from "../../api/rules/ingress-classes.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { hostsOf, wildcardOf } from "../../gateway/model/hostnames.ts";

type Ingress = networking.Ingress;
type Loss = [ingress: Ingress, change: string];

/** The stored objects that `lostHostWarnings` reads. */
export const KEYS = /^(ingress|ingressclasses)\//;

export const servesOtherHosts = (kubunVersion: string): boolean =>
  /^0\.(\d|10)\./.test(kubunVersion);

const isNginx = (ingress: Ingress): boolean => classNameOf(ingress)?.includes("nginx") === true;
const hasDefault = (ingress: Ingress): boolean => ingress.spec?.defaultBackend !== undefined;
const hasRules = (ingress: Ingress): boolean => Boolean(ingress.spec?.rules?.length);

const tlsHostsOf = (ingress: Ingress): string[] =>
  (ingress.spec?.tls ?? []).flatMap(({ hosts }) => (hosts?.length ? hosts : hostsOf(ingress)));

/** The host, and the patterns that match it. */
const patternsOf = (host: string): string[] => [host, wildcardOf(host), ""];

/** The hosts that still get a certificate from this Ingress. */
function certifiedHostsOf(ingress: Ingress): string[] {
  const [named, own] = [tlsHostsOf(ingress), hostsOf(ingress)];
  if (isNginx(ingress)) return named.length > 0 ? own : [];
  const within = (hosts: string[], patterns: string[]): string[] =>
    hosts.filter((host) => patternsOf(host).some((pattern) => patterns.includes(pattern)));
  return [...within(named, own), ...within(own, named)];
}

function lostCertificates(served: readonly Ingress[]): Loss[] {
  const certified = new Set(served.flatMap(certifiedHostsOf));
  const ruleHosts = Map.groupBy(served.flatMap(hostsOf), wildcardOf);
  const servesAnyHost = ruleHosts.has("") || served.some(hasDefault);
  const usersOf = (named: string): string[] =>
    named[0] === "*"
      ? [...(ruleHosts.get(named) ?? []), ...(servesAnyHost ? [named] : [])]
      : [named];
  return served.flatMap((ingress) =>
    [...new Set(tlsHostsOf(ingress).flatMap(usersOf))]
      .filter((host) => host !== "" && !certified.has(host) && !certified.has(wildcardOf(host)))
      .map(
        (host): Loss => [
          ingress,
          `no longer gives ${host} its certificate: put a rule for that host and its tls entry in one Ingress`,
        ],
      ),
  );
}

function lostDefaults(served: readonly Ingress[]): Loss[] {
  const withDefault = served.filter(hasDefault);
  // In ingress-nginx's classes, a rule without a host does not make it the default of all hosts.
  const isCatchAll = (ingress: Ingress): boolean =>
    isNginx(ingress) ? !hasRules(ingress) : hostsOf(ingress).includes("");
  if (withDefault.some(isCatchAll)) return [];
  return withDefault.map((ingress) => [
    ingress,
    "serves only the hosts of its rules: to serve others, copy its defaultBackend to an Ingress without rules",
  ]);
}

const matchesEveryPath = ({ path = "", pathType }: networking.HTTPIngressPath): boolean =>
  pathType !== "Exact" && /^\/?(\.\*|\(\.\*\))?$/.test(path);

/** A host of ingress-nginx's classes leaves no request to a wildcard or to another's default. */
function lostPaths(served: readonly Ingress[]): Loss[] {
  const rules = served.flatMap((ingress) =>
    (ingress.spec?.rules ?? []).map(({ host = "", http }) => ({ ingress, host, http })),
  );
  const byHost = Map.groupBy(rules, ({ host }) => host);
  const pathsOf = (host: string): networking.HTTPIngressPath[] =>
    byHost.get(host)?.flatMap(({ http }) => http?.paths ?? []) ?? [];
  const namesOf = (hosts: string[]): Set<string> =>
    new Set(hosts.flatMap(pathsOf).map(({ path }) => path || "/"));
  const hasAnyDefault = served.some(hasDefault);
  return [...byHost].flatMap(([host, own]): Loss[] => {
    const oldest = own.find(({ ingress }) => isNginx(ingress))?.ingress;
    if (host === "" || !oldest || pathsOf(host).some(matchesEveryPath)) return [];
    const wider = [...namesOf(patternsOf(host)).difference(namesOf([host]))].join(", ");
    if (wider) {
      const change = `keeps ${host} from the rules for a wildcard or for every host: copy their paths (${wider}) to its rule`;
      return [[oldest, change]];
    }
    const hasOwnDefault = own.some(
      ({ ingress }) => hasDefault(ingress) && (ingress === oldest || !isNginx(ingress)),
    );
    const change = `responds with 404 to the other paths of ${host}, as ingress-nginx does: to serve them, give it a defaultBackend or the path /`;
    return hasAnyDefault && !hasOwnDefault ? [[oldest, change]] : [];
  });
}

const FORCE_SSL_REDIRECT = "nginx.ingress.kubernetes.io/force-ssl-redirect";

const lostRedirects = (served: readonly Ingress[]): Loss[] =>
  served
    .filter((ingress) => isNginx(ingress) && !hasRules(ingress))
    .filter(({ metadata }) => metadata.annotations?.[FORCE_SSL_REDIRECT] === "true")
    .map((ingress) => [
      ingress,
      "no longer redirects to HTTPS: replace its defaultBackend with a rule for the path / that has no host",
    ]);

/** @param objects by key below the prefix */
export function lostHostWarnings(
  { ingressClass }: Pick<ClusterFile, "ingressClass">,
  objects: ReadonlyMap<string, unknown>,
): string[] {
  const list = <T>(prefix: string): T[] =>
    [...objects].flatMap(([key, object]) =>
      object && key.startsWith(prefix) ? object : [],
    ) as T[];
  const createdAt = ({ metadata }: Ingress): string => metadata.creationTimestamp ?? "";
  const served = list<Ingress>("ingress/")
    .filter(ingressFilter(list("ingressclasses/"), ingressClass))
    .sort((a, b) => createdAt(a).localeCompare(createdAt(b)));
  return [lostCertificates, lostDefaults, lostPaths, lostRedirects]
    .flatMap((find) => find(served))
    .map(
      ([{ metadata }, change]) =>
        `warning: after the upgrade, the Ingress ${metadata.namespace}/${metadata.name} ${change}`,
    );
}
