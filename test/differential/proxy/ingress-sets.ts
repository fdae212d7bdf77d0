// Generates Ingresses that share hosts and paths, and the requests that tell them apart.
import type * as networking from "../../../src/api/gen/networking/v1.ts";
import { backend, metadata } from "../../../src/gateway/testing.ts";
import type { Random } from "../api/edits.ts";

export const NGINX = "nginx.ingress.kubernetes.io/";
export const BACKENDS = 4;

const ruleHosts = ["a.shop.test", "a.shop.test", "b.shop.test", "*.shop.test", "other.test", ""];
export const requestHosts = [
  "a.shop.test",
  "b.shop.test",
  "c.shop.test",
  "x.c.shop.test",
  "other.test",
  "no.test",
];

/** The host that the certificate in each Secret is for. */
export const secrets: Readonly<Record<string, string>> = {
  a: "a.shop.test",
  wild: "*.shop.test",
  other: "other.test",
};

const literalPaths = ["/", "/docs", "/docs/", "/docs/api", "/docs-x/", "/doc", "/m"];
const rewrites: readonly (readonly [path: string, target: string])[] = [
  ["/m(/|$)(.*)", "/$2"],
  ["/m/(?<rest>.*)", "/new/$rest"],
  ["/do(?P<a>.)(.*)", "/$2/$a"],
  ["/docs", "/"],
  ["/", "/"],
];
export const requestPaths: readonly string[] = [
  ...literalPaths,
  ...["/docs?a=1", "/docs-x", "/docs/api/", "/docsify", "/DOCS/x", "/m/c?a=1", "/x"],
];

const several = <T>(random: Random, most: number, make: () => T): T[] =>
  Array.from({ length: random.below(most + 1) }, make);

export function randomIngress(name: string, className: string, random: Random): networking.Ingress {
  const [rewritten, target] = random.pick(rewrites);
  const anyBackend = () => backend(`b${random.below(BACKENDS)}`);
  const hasRules = random.chance(0.9);
  const annotations = {
    ...random.some(hasRules ? 0.12 : 0.4, { "rewrite-target": target, "use-regex": "true" }),
    ...random.some(0.1, { "app-root": `/${name}` }),
    ...random.some(0.1, { "ssl-redirect": String(className !== "nginx") }),
    ...random.some(0.05, { "force-ssl-redirect": "true" }),
  };
  const randomPath = (): networking.HTTPIngressPath => {
    const isRewritten = "rewrite-target" in annotations && random.chance(0.7);
    const path = isRewritten ? rewritten : random.pick(literalPaths);
    const pathType = random.pick(["Prefix", "ImplementationSpecific", "Exact"] as const);
    return { path, pathType: path === "/" ? "Prefix" : pathType, backend: anyBackend() };
  };
  const randomRule = (): networking.IngressRule => ({
    host: random.pick(ruleHosts) || undefined,
    ...(random.chance(0.9) && {
      http: { paths: [randomPath(), ...several(random, 1, randomPath)] },
    }),
  });
  const randomTls = (): networking.IngressTLS => ({
    hosts: several(random, 2, () => random.pick(ruleHosts.filter(Boolean))),
    secretName: random.pick([...Object.keys(secrets), "wild", "absent", undefined]),
  });
  const rules = [randomRule(), ...several(random, 1, randomRule)];
  // nginx refuses a target with the name of a group that no path has.
  if ("rewrite-target" in annotations)
    rules[0]!.http = {
      paths: [{ path: rewritten, pathType: "Prefix", backend: anyBackend() }, randomPath()],
    };
  const prefixed = Object.entries(annotations).map(([key, value]) => [NGINX + key, value]);
  return {
    metadata: { ...metadata(name), annotations: Object.fromEntries(prefixed) },
    spec: {
      ingressClassName: className,
      rules: hasRules ? rules : undefined,
      tls: random.chance(0.4) ? [randomTls(), ...several(random, 1, randomTls)] : undefined,
      defaultBackend: !hasRules || random.chance(0.2) ? anyBackend() : undefined,
    },
  };
}
