// Up to 0.10, an Ingress's `tls` and `defaultBackend` also served hosts for which it has no rule.
// The data's format is the same, so only a cluster that still runs tells whether it is that old. Pure.
import type * as networking from "../../api/gen/networking/v1.ts";
import { classNameOf, ingressFilter } from "../../api/rules/ingress-classes.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { hostsOf, intersects } from "../../gateway/model/hostnames.ts";

/** The stored objects that `lostHostWarnings` reads. */
export const KEYS = /^(ingress|ingressclasses)\//;

export const servesOtherHosts = (kubunVersion: string): boolean =>
  /^0\.(\d|10)\./.test(kubunVersion);

/** "" is every host. In ingress-nginx's classes, a rule without a host brings no other. */
function servedHostsOf(ingress: networking.Ingress): string[] {
  const hosts = hostsOf(ingress);
  return classNameOf(ingress)?.includes("nginx") ? hosts.filter(Boolean) : hosts;
}

const isCatchAll = (ingress: networking.Ingress): boolean =>
  ingress.spec?.defaultBackend !== undefined &&
  (!ingress.spec.rules?.length || servedHostsOf(ingress).includes(""));

/** @param objects by key below the prefix */
export function lostHostWarnings(
  { ingressClass }: Pick<ClusterFile, "ingressClass">,
  objects: ReadonlyMap<string, unknown>,
): string[] {
  const list = <T>(prefix: string): T[] =>
    [...objects].flatMap(([key, object]) =>
      object && key.startsWith(prefix) ? object : [],
    ) as T[];
  const isServed = ingressFilter(list("ingressclasses/"), ingressClass);
  const served = list<networking.Ingress>("ingress/").filter(isServed);
  const hasCatchAll = served.some(isCatchAll);
  return served.flatMap((ingress) => {
    const { metadata, spec: { tls = [], defaultBackend } = {} } = ingress;
    const title = `warning: after the upgrade, the Ingress ${metadata.namespace}/${metadata.name}`;
    const lost = new Set(tls.flatMap(({ hosts = [] }) => hosts))
      .values()
      .filter((named) => !servedHostsOf(ingress).some((host) => intersects(host, named)));
    return [
      ...lost.map((host) => `${title} gives ${host} no certificate: add a rule for that host`),
      ...(defaultBackend && !hasCatchAll
        ? [
            `${title} serves only the hosts of its rules: to serve others, put its defaultBackend in an Ingress without rules`,
          ]
        : []),
    ];
  });
}
