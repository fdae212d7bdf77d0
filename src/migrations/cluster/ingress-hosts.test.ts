import { expect, test } from "bun:test";
import { CONTROLLER } from "../../api/rules/ingress-classes.ts";
import { KEYS, lostHostWarnings, servesOtherHosts } from "./ingress-hosts.ts";

function warningsOf(...specs: object[]): string[] {
  const objects = new Map<string, unknown>([
    ["ingressclasses/kubun", { metadata: { name: "kubun" }, spec: { controller: CONTROLLER } }],
    ["ingress/shop/encrypted", undefined],
    ...specs.map((spec, i): [string, object] => [
      `ingress/shop/${i}`,
      { metadata: { namespace: "shop", name: `${i}` }, spec },
    ]),
  ]);
  expect([...objects.keys()].filter((key) => !KEYS.test(key))).toEqual([]);
  return lostHostWarnings({ ingressClass: ["nginx"] }, objects).map((line) =>
    line.replace("warning: after the upgrade, the Ingress ", "").replace(/:.*/, ""),
  );
}

const rules = (...hosts: (string | undefined)[]) => ({ rules: hosts.map((host) => ({ host })) });
const tls = (...hosts: string[]) => ({ tls: [{ hosts }, { hosts }, {}] });
const fallback = { defaultBackend: { service: { name: "web" } } };
const nginx = { ingressClassName: "nginx" };
const NO_CERTIFICATE = "shop/0 gives b.test no certificate";
const ONLY_OWN = "shop/0 serves only the hosts of its rules";

test.each([
  [
    "a tls host without a rule",
    [{ ...rules("a.test"), ...tls("a.test", "b.test") }],
    [NO_CERTIFICATE],
  ],
  ["a wildcard in tls", [{ ...rules("a.test", "a.org"), ...tls("*.test") }], []],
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
  ["another controller's", [{ ingressClassName: "other", ...rules("a.test"), ...fallback }], []],
])("the hosts that an upgrade takes from an Ingress: %s", (_, specs, warnings) => {
  expect(warningsOf(...specs)).toEqual(warnings);
});

test("only releases before 0.11 served other hosts", () => {
  const versions = ["", "0.9.0", "0.10.0", "0.11.0", "0.100.0", "1.0.1", "10.1.0"];
  expect(versions.filter(servesOtherHosts)).toEqual(["0.9.0", "0.10.0"]);
});
