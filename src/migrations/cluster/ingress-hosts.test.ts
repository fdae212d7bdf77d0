import { expect, test } from "bun:test";
import { CONTROLLER } from "../../api/rules/ingress-classes.ts";
import { KEYS, lostHostWarnings, servesOtherHosts } from "./ingress-hosts.ts";

function warningsOf(...specs: { metadata?: object }[]): string[] {
  const objects = new Map<string, unknown>([
    ["ingressclasses/kubun", { metadata: { name: "kubun" }, spec: { controller: CONTROLLER } }],
    ["ingress/shop/encrypted", undefined],
    ...specs.map(({ metadata, ...spec }, i): [string, object] => [
      `ingress/shop/${i}`,
      { metadata: { namespace: "shop", name: `${i}`, ...metadata }, spec },
    ]),
  ]);
  expect([...objects.keys()].filter((key) => !KEYS.test(key))).toEqual([]);
  return lostHostWarnings({ ingressClass: ["nginx"] }, objects).map((line) =>
    line.replace("warning: after the upgrade, the Ingress ", "").replace(/:.*/, ""),
  );
}

const rule = (host: string | undefined, path = "/", pathType = "Prefix") => ({
  rules: [{ host, http: { paths: [{ path, pathType }] } }],
});
const rules = (...hosts: (string | undefined)[]) => ({
  rules: hosts.flatMap((host) => rule(host).rules),
});
const tls = (...hosts: string[]) => ({ tls: [{ hosts }, { hosts }, {}] });
const fallback = { defaultBackend: { service: { name: "web" } } };
const nginx = { ingressClassName: "nginx" };
const api = { ...nginx, ...rule("a.test", "/api") };
const forced = {
  metadata: { annotations: { "nginx.ingress.kubernetes.io/force-ssl-redirect": "true" } },
};
const createdIn = (year: number) => ({
  metadata: { creationTimestamp: `${year}-01-01T00:00:00Z` },
});
const noCertificate = (host: string): string => `shop/0 no longer gives ${host} its certificate`;
const NO_CERTIFICATE = noCertificate("b.test");
const notFound = (ingress: number): string =>
  `shop/${ingress} responds with 404 to the other paths of a.test, as ingress-nginx does`;
const NO_WIDER = "shop/0 keeps a.test from the rules for a wildcard or for every host";
const ONLY_OWN = "shop/0 serves only the hosts of its rules";

test.each<[string, object[], string[]]>([
  [
    "a tls host without a rule",
    [{ ...rules("a.test"), ...tls("a.test", "b.test") }],
    [NO_CERTIFICATE],
  ],
  ["a wildcard in tls", [{ ...rules("a.test", "a.org"), ...tls("*.test") }], []],
  [
    "one that another's host uses",
    [{ ...rules("a.test"), ...tls("*.test") }, rules("b.test")],
    [NO_CERTIFICATE],
  ],
  [
    "the same for nginx",
    [{ ...nginx, ...rules("a.test"), ...tls("*.test") }, rules("b.test")],
    [NO_CERTIFICATE],
  ],
  [
    "one that unknown hosts use",
    [{ ...rules("a.test"), ...tls("*.test") }, fallback],
    [noCertificate("*.test")],
  ],
  ["one with its rule", [{ ...rules("*.test"), ...tls("*.test") }, rules("b.test"), fallback], []],
  ["a tls host below a wildcard rule", [{ ...rules("*.test"), ...tls("b.test") }], []],
  [
    "a tls host that another certifies",
    [
      { ...rules("a.test"), ...tls("b.test") },
      { ...rules("b.test"), ...tls("b.test") },
    ],
    [],
  ],
  [
    "one that another only serves",
    [
      { ...rules("a.test"), ...tls("b.test") },
      { ...nginx, ...rules("b.test") },
    ],
    [NO_CERTIFICATE],
  ],
  ["tls without rules", [tls("b.test")], []],
  ["tls with a rule for every host", [{ ...rules(undefined), ...tls("b.test") }], []],
  ["the same for nginx", [{ ...nginx, ...rules(undefined), ...tls("b.test") }], [NO_CERTIFICATE]],
  ["a default backend beside rules", [{ ...rules("a.test"), ...fallback }], [ONLY_OWN]],
  ["one beside a rule for every host", [{ ...rules(undefined), ...fallback }], []],
  ["the same for nginx", [{ ...nginx, ...rules(undefined), ...fallback }, {}], [ONLY_OWN]],
  [
    "one that another replaces",
    [
      { ...rules("a.test"), ...fallback },
      { ...nginx, ...fallback },
    ],
    [],
  ],
  ["nginx's other paths, which nothing served", [api, rules("b.test")], []],
  ["those that a default backend served", [api, fallback], [notFound(0)]],
  ["those that a wildcard served", [api, rules("*.test")], [NO_WIDER]],
  [
    "the same with a default backend",
    [{ ...api, ...fallback }, rules("*.test"), fallback],
    [NO_WIDER],
  ],
  ["those that it has copied", [api, rule("*.test", "/api")], []],
  ["those that a rule for every host served", [api, rules(undefined)], [NO_WIDER]],
  ["those of kubun's class", [rule("a.test", "/api"), fallback], []],
  [
    "those of a rule without paths",
    [{ ...nginx, rules: [{ host: "a.test" }] }, fallback],
    [notFound(0)],
  ],
  ["those beside an exact /", [api, rule("a.test", "/", "Exact"), fallback], [notFound(0)]],
  ["those that the path / serves", [api, rules("a.test"), fallback], []],
  ["those that an expression serves", [{ ...nginx, ...rule("a.test", "/(.*)") }, fallback], []],
  ["those of its own default backend", [{ ...api, ...fallback }, fallback], []],
  ["those of one in kubun's class", [api, { ...rule("a.test", "/b"), ...fallback }, fallback], []],
  [
    "those of a younger Ingress's",
    [{ ...api, ...fallback, ...createdIn(2026) }, { ...api, ...createdIn(2025) }, fallback],
    [notFound(1)],
  ],
  ["those of every host", [{ ...nginx, ...rule(undefined, "/api") }, fallback], []],
  [
    "nginx's redirect without rules",
    [{ ...nginx, ...fallback, ...forced }],
    ["shop/0 no longer redirects to HTTPS"],
  ],
  ["one with a rule", [{ ...nginx, ...rules(undefined), ...forced }], []],
  ["one of kubun's class", [{ ...fallback, ...forced }], []],
  ["another controller's", [{ ingressClassName: "other", ...rules("a.test"), ...fallback }], []],
])("the hosts that an upgrade takes from an Ingress: %s", (_, specs, warnings) => {
  expect(warningsOf(...specs)).toEqual(warnings);
});

test("only releases before 0.11 served other hosts", () => {
  const versions = ["", "0.9.0", "0.10.0", "0.11.0", "0.100.0", "1.0.1", "10.1.0"];
  expect(versions.filter(servesOtherHosts)).toEqual(["0.9.0", "0.10.0"]);
});
