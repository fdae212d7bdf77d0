import { expect, test } from "bun:test";
import type * as networking from "../../api/gen/networking/v1.ts";
import { Router } from "../data/router.ts";
import {
  certificateFor,
  gateway,
  ingress,
  service,
  snapshot,
  tlsSecret,
  withNginx,
} from "../testing.ts";
import { IngressCertificates } from "./ingress-certificates.ts";
import { buildPlan } from "./plan.ts";

/** By the name of the Secret. */
const pairs = Object.entries({ a: "a.x.test", a2: "a.x.test", b: "b.x.test", all: "*.x.test" }).map(
  ([name, host]) => ({ name, pair: certificateFor(host) }),
);
const secrets = pairs.map(({ name, pair }) => tlsSecret(name, pair));
const qualified = (label: string): string => (label === "-" ? label : `${label}.x.test`);

/** Each Ingress has a path of its own. */
let paths = 0;

/**
 * @param hosts the labels below x.test that have a rule, or "-" for a rule without a host
 * @param entries "SECRET LABEL…"
 */
function own(hosts: string, ...entries: string[]): networking.Ingress {
  const tls = entries.map((entry) => {
    const [secretName, ...labels] = entry.split(" ");
    return { secretName, ...(labels.length > 0 && { hosts: labels.map(qualified) }) };
  });
  const path = `/${++paths}`;
  const rules = hosts.split(" ").map((label) => `${qualified(label)} Prefix ${path} web`);
  return ingress("i", rules, { tls });
}
const nginx = (...args: Parameters<typeof own>) => withNginx(own(...args));

/** `secretOf` returns the Secret for a name below x.test, or "" for the self-signed certificate. */
function serve(ingresses: networking.Ingress[], gateways: ReturnType<typeof gateway>[] = []) {
  const { frontends, warnings } = buildPlan(
    snapshot({
      ingresses,
      gateways,
      secrets,
      services: [service("web")],
      adoptedClasses: ["nginx"],
    }),
  );
  const router = new Router(frontends.filter(({ port }) => port === 443));
  function secretOf(label: string): string {
    const certificate = router.certificate(qualified(label));
    return pairs.find(({ pair }) => pair.cert === certificate?.cert)?.name ?? "";
  }
  return { secretOf, warnings: warnings.map(({ reason, message }) => `${reason}: ${message}`) };
}

const unused = (label: string): string => `UnusedCertificate: Ignoring ${label}.x.test in tls`;
const invalid = (label: string): string =>
  `InvalidCertificate: No Secret has a certificate for ${label}.x.test`;
const MISSING = "InvalidCertificate: Secret default/none not found";

/** Each Ingress is newer than the one before it. A warning is given by its start. */
const rows: [string, networking.Ingress[], Record<string, string>, warnings?: string[]][] = [
  [
    "an entry serves the hosts that it names",
    [own("a b c", "a a", "all b")],
    { a: "a", b: "all", c: "" },
  ],
  [
    "an entry without hosts serves those of the rules",
    [own("a b", "all")],
    { a: "all", b: "all", c: "" },
  ],
  [
    "an entry cannot take the host of another Ingress",
    [own("b", "all a b"), own("a", "a a")],
    { a: "a", b: "all" },
    [unused("a")],
  ],
  [
    "an entry for a wildcard serves only the rules' hosts",
    [own("a", "all *")],
    { a: "all", b: "" },
  ],
  ["a rule for a wildcard has only the entry's hosts", [own("*", "a a")], { a: "a", b: "" }],
  ["a rule without a host has only the entry's hosts", [own("-", "a a")], { a: "a", b: "" }],
  ["a wildcard stands for one label", [own("*", "all *")], { a: "all", "b.a": "" }],
  [
    "a longer name goes on to an entry for any host",
    [own("*", "all *"), own("-", "b")],
    { a: "all", "b.a": "b" },
  ],
  [
    "of a host's certificates, the oldest that is valid for it wins",
    [own("a", "b a"), own("a", "a2 a"), own("a", "a a")],
    { a: "a2" },
  ],
  [
    "a missing Secret does not hide a newer one",
    [own("a", "none a"), own("a", "a a")],
    { a: "a" },
    [MISSING],
  ],
  ["an entry without a Secret needs no warning", [own("a", " a")], { a: "" }],
  [
    "nginx: the entry that names the host comes first",
    [nginx("a b", "all b", "a a")],
    { a: "a", b: "all" },
  ],
  [
    "nginx: or else the first that is valid for it",
    [nginx("a b", "b b", "all b", "a")],
    { a: "all", b: "b" },
  ],
  [
    "nginx: a certificate must be valid for the host",
    [nginx("a", "b a", "all", "")],
    { a: "" },
    [invalid("a")],
  ],
  [
    "nginx: a host without a valid certificate gets a warning",
    [nginx("a b", "a")],
    { a: "a", b: "" },
    [invalid("b")],
  ],
  [
    "nginx: a missing Secret gets only its own warning",
    [nginx("a", "none a")],
    { a: "" },
    [MISSING],
  ],
  [
    "nginx: an entry cannot take the host of another Ingress",
    [nginx("b c", "all a b"), nginx("a", "a a")],
    { a: "a", b: "all" },
    [unused("a")],
  ],
  [
    "nginx: an entry for a wildcard serves only the rules' hosts",
    [nginx("a", "all *")],
    { a: "all", b: "" },
  ],
  [
    "nginx: a rule without a host gets no certificate",
    [nginx("-", "a a")],
    { a: "" },
    [unused("a")],
  ],
  [
    "nginx: the oldest Ingress with tls wins",
    [nginx("a"), nginx("a", "a2 a"), nginx("a", "a a")],
    { a: "a2" },
  ],
  [
    "nginx: it wins even without a certificate, and a newer one that is valid gets a warning",
    [nginx("a", " a"), nginx("a", "b a"), nginx("a", "b", "a a")],
    { a: "" },
    ["UnusedCertificate: Using a self-signed certificate for a.x.test"],
  ],
  [
    "nginx: a host takes its wildcard's certificate only if it has no tls",
    [nginx("*", "a", "all"), nginx("a"), nginx("b", " b")],
    { a: "all", b: "", c: "all" },
  ],
  [
    "nginx: a wildcard host needs a wildcard certificate",
    [nginx("*", "a *")],
    { a: "" },
    [invalid("*")],
  ],
];

for (const [rule, ingresses, expected, expectedWarnings = []] of rows)
  test(rule, () => {
    const { secretOf, warnings } = serve(ingresses);
    const labels = Object.keys(expected);
    expect(Object.fromEntries(labels.map((label) => [label, secretOf(label)]))).toEqual(expected);
    expect(warnings.map((text, i) => text.slice(0, expectedWarnings[i]?.length))).toEqual(
      expectedWarnings,
    );
  });

test("a Gateway's wildcard stands for any number of labels, also beside an Ingress's", () => {
  const tls = { certificateRefs: [{ group: "", kind: "Secret", name: "b" }] };
  const gw = gateway("gw", [{ port: 443, protocol: "HTTPS", hostname: "*.x.test", tls }]);
  const { secretOf } = serve([own("*", "all *")], [gw]);
  expect(["a", "b.a"].map(secretOf)).toEqual(["all", "b"]);
});

test("a host has TLS if an entry names it or its wildcard, even without a Secret", () => {
  const certificates = new IngressCertificates(snapshot({}), () => {});
  for (const each of [own("a b", " a"), own("*.c", " *.c"), own("-", "")]) certificates.add(each);
  const hosts = [...["a", "b", "d.c", "e.d.c"].map(qualified), ""];
  expect(hosts.filter((host) => certificates.hasTls(host))).toEqual(["a.x.test", "d.c.x.test"]);
});
