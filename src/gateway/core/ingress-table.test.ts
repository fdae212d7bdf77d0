// How Ingresses combine, with kubun's own class and with that of ingress-nginx.
import { expect, test } from "bun:test";
import type * as networking from "../../api/gen/networking/v1.ts";
import { attributesOf } from "../data/request.ts";
import { Router } from "../data/router.ts";
import type { Target } from "../model/table.ts";
import type { Variables } from "../model/template.ts";
import {
  backend,
  backendRef,
  gateway,
  ingress,
  type Objects,
  route,
  service,
  snapshot,
  withNginx,
} from "../testing.ts";
import { buildPlan } from "./plan.ts";

type Extras = Record<string, string>;

/**
 * An Ingress with the name of its Service.
 * @param rules "HOST PATH", with "=" before an Exact path. The host "-" is every host.
 * @param extras annotations of ingress-nginx, and the keys `default` for a backend and `tls` for a host
 */
function ingressOf(hasClass: boolean, name: string, rules: string[], extras: Extras = {}) {
  const { default: fallback, tls, ...annotations } = extras;
  const written = rules.map(
    (rule) => `${rule.replace(/ (=?)/, (_, exact) => (exact ? " Exact " : " Prefix "))} ${name}`,
  );
  const spec = {
    ...(fallback && { defaultBackend: backend(fallback) }),
    ...(tls && { tls: [{ hosts: [tls] }] }),
  };
  return withNginx(ingress(name, written, spec), annotations, hasClass);
}
const own = ingressOf.bind(undefined, false);
const nginx = ingressOf.bind(undefined, true);

function describeTarget(target: Target, variables: Variables): string {
  for (const step of target.filters) {
    if (step.type === "requireHttps") return "https";
    if (step.type === "redirectTo") return `${step.status} ${step.location(variables)}`;
  }
  const found = target.backend;
  return typeof found === "number" ? String(found) : found.service.replace("default/", "");
}

/** `ask` returns the Service, status or redirect for "HOST/PATH", and then the canary's Service. */
function serve(ingresses: networking.Ingress[], more: Objects = {}) {
  const services = [..."abcde"].map((name) => service(name));
  const plan = buildPlan(snapshot({ services, ingresses, adoptedClasses: ["nginx"], ...more }));
  const router = new Router(plan.frontends.filter(({ port }) => port === 80));
  function ask(request: string): string {
    const [, authority = "", target = ""] = /^([^/]*)(.*)$/.exec(request)!;
    const attributes = attributesOf({ method: "GET", authority, path: target, headers: [] })!;
    const rule = router.match(attributes);
    if (typeof rule !== "object") return "404";
    const { targets, canary, unavailableReason } = rule.action;
    if (unavailableReason) return "503";
    const { path, query } = attributes;
    const variables = { scheme: "http", authority, path, query } as Variables;
    return [targets[0]!, ...(canary ? [canary.target] : [])]
      .map((each) => describeTarget(each, variables))
      .join(" or ");
  }
  const warnings = plan.warnings.map(
    ({ object, message }) => `${object.metadata.name}: ${message}`,
  );
  return { ask, warnings, plan };
}

const regex = { "use-regex": "true" };
const canary = { canary: "true", "canary-weight": "10" };

/** Each Ingress is newer than the one before it. A warning is given by its start. */
type Row = [rule: string, networking.Ingress[], answers: Extras, warnings?: string[]];

function checkAll(rows: Row[]): void {
  for (const [rule, ingresses, answers, expected = []] of rows)
    test(rule, () => {
      const { ask, warnings } = serve(ingresses);
      expect(Object.fromEntries(Object.keys(answers).map((key) => [key, ask(key)]))).toEqual(
        answers,
      );
      expect(warnings.map((text, i) => text.slice(0, expected[i]?.length))).toEqual(expected);
    });
}

// Hosts and default backends.
checkAll([
  [
    "the other paths of a host go to the rules for its wildcard, and then to those for any host",
    [own("a", ["w.x /a"]), own("b", ["*.x /b"]), own("c", ["- /"])],
    { "w.x/a": "a", "w.x/b": "b", "w.x/c": "c" },
  ],
  [
    "with the class nginx, a request stays with the most specific host",
    [nginx("a", ["w.x /a"]), nginx("b", ["*.x /b"]), nginx("c", ["- /"])],
    { "w.x/a": "a", "w.x/b": "404", "v.x/b": "b", "v.x/c": "404", "u.v.x/b": "c", "y/": "c" },
  ],
  [
    "a default backend serves each host of its Ingress, after the rules of all others",
    [own("a", ["x /a", "y /a", "y /b"], { default: "b" }), own("c", ["- /c"])],
    { "x/": "b", "y/": "b", "x/c": "c", "z/": "404" },
  ],
  [
    "the oldest default backend of a host wins",
    [own("a", ["x /a"], { default: "c" }), own("b", ["x /b", "y /b"], { default: "d" })],
    { "x/": "c", "y/": "d" },
    ["b: Ignoring the default backend for x, which Ingress default/a already sets"],
  ],
  [
    "with the class nginx, only a host's oldest Ingress sets its default backend",
    [
      nginx("a", ["x /a"], { default: "c" }),
      nginx("e", ["y /e", "x /e"]),
      nginx("b", ["x /b", "y /b"], { default: "d" }),
    ],
    { "x/": "c", "x/b": "b", "y/": "404", "z/": "404" },
    ["x", "y"].map(
      (host) =>
        `b: Ignoring the default backend for ${host}: as in ingress-nginx, only the host's oldest`,
    ),
  ],
  [
    "with the class nginx, rules without a host set no default backend",
    [nginx("a", ["- /a"], { default: "b" })],
    { "x/a": "a", "x/": "404" },
    ["a: Ignoring the default backend for *: as in ingress-nginx, only an Ingress without rules"],
  ],
  [
    "with the class nginx, an Ingress without rules gets only the requests for other hosts",
    [nginx("a", ["x /a", "- /any"]), nginx("b", [], { default: "b" })],
    { "x/": "404", "y/": "b", "y/any": "a" },
  ],
  [
    "a default backend of another class serves the paths that a host of the class nginx leaves",
    [
      nginx("a", ["x /a"]),
      nginx("b", ["y /b"], { default: "c" }),
      own("d", ["x /d", "y /d"], { default: "e" }),
    ],
    { "x/": "e", "y/": "c" },
  ],
  [
    "with the class nginx, an Ingress without rules replaces the path / for any host",
    [nginx("a", ["- /", "x /"]), nginx("b", [], { default: "b" })],
    { "y/": "b", "x/": "a" },
  ],
  [
    "it keeps that path from a newer Ingress",
    [nginx("b", [], { default: "b" }), nginx("a", ["- /", "- /a", "x /"])],
    { "y/": "b", "y/a": "a", "x/": "a" },
    ["a: Ignoring /, which Ingress default/b already defines"],
  ],
  [
    "it does not keep it from another class",
    [nginx("b", [], { default: "b" }), own("a", ["- /"])],
    { "y/": "a" },
  ],
  [
    "an Ingress without rules of another class leaves that path alone, also to a later one",
    [own("b", [], { default: "b" }), nginx("a", ["- /"]), nginx("c", [], { default: "c" })],
    { "y/": "a" },
    ["c: Ignoring the default backend for *, which Ingress default/b already sets"],
  ],
  [
    "with the class nginx, an Ingress without rules neither redirects nor rewrites",
    [nginx("a", [], { default: "a", "app-root": "/app", "force-ssl-redirect": "true" })],
    { "x/": "a" },
    ["app-root", "force-ssl-redirect"].map(
      (name) => `a: Ignoring nginx.ingress.kubernetes.io/${name}:`,
    ),
  ],
  [
    "without that class, it does",
    [own("a", [], { default: "a", "force-ssl-redirect": "true" })],
    { "x/": "https" },
  ],
]);

// Redirects.
checkAll([
  [
    "with the class nginx, /docs is redirected to a path /docs/",
    [nginx("a", ["x /docs/", "x /api"]), nginx("b", ["x /"])],
    {
      "x/docs?q=1": "301 http://x/docs/?q=1",
      "x/docs/": "a",
      "x/docs2": "b",
      "x/api": "a",
      "x/": "b",
    },
  ],
  [
    "/docs is not redirected if it is a path too",
    [nginx("a", ["x /docs/", "y /docs/"]), nginx("b", ["x /docs", "y =/docs"])],
    { "x/docs": "b", "x/docs/1": "a", "y/docs": "b" },
  ],
  [
    "/docs is not redirected on a host with regular expressions, or without the class",
    [nginx("a", ["x /docs/"]), nginx("b", ["x /b"], regex), own("c", ["y /docs/"])],
    { "x/docs": "404", "y/docs": "c" },
  ],
  [
    "app-root redirects only the root of its own hosts, and the oldest wins",
    [
      own("a", ["x /a"], { "app-root": "/a" }),
      own("b", ["x /long", "y /b"], { "app-root": "/b" }),
      own("c", ["- /"]),
    ],
    { "x/": "302 http://x/a", "y/": "302 http://y/b", "x/other": "c", "z/": "c" },
  ],
  [
    "an older Ingress without app-root does not hide it",
    [own("a", ["x /"]), own("b", ["x /b"], { "app-root": "/b" })],
    { "x/": "302 http://x/b" },
  ],
  [
    "with the class nginx, app-root is that of the longest path, and then of the last in the alphabet",
    [
      nginx("a", ["x /a", "y /y", "z /m"], { "app-root": "/a" }),
      nginx("b", ["x /aa", "y /z", "z /l"], { "app-root": "/b" }),
    ],
    { "x/": "302 http://x/b", "y/": "302 http://y/b", "z/": "302 http://z/a" },
  ],
  [
    "with the class nginx, an Ingress that has lost its only path of a host has no app-root there",
    [own("a", ["x /"]), nginx("b", ["x /"], { "app-root": "/b" })],
    { "x/": "a" },
    ["b: Ignoring x/, which Ingress default/a already defines"],
  ],
  [
    "with the class nginx, all of a host with tls redirects to HTTPS, except ACME challenges",
    [
      nginx("a", ["x /a", "y /a"], { tls: "x" }),
      nginx("b", ["x /b", "x /.well-known/acme-challenge/t"]),
    ],
    { "x/a": "https", "x/b": "https", "x/c": "https", "x/.well-known/acme-challenge/t": "b" },
  ],
  [
    "a host takes that redirect from its wildcard, unless it sets ssl-redirect to false",
    [
      nginx("a", ["*.x /"], { tls: "*.x" }),
      nginx("b", ["b.x /", "b.y /", "- /"]),
      nginx("c", ["c.x /"], { "ssl-redirect": "false" }),
    ],
    { "a.x/": "https", "b.x/": "https", "c.x/": "c", "b.y/": "b", "z/": "b" },
  ],
  [
    "the tls of another class counts for that redirect",
    [own("a", ["x /a"], { tls: "x" }), nginx("b", ["x /b", "- /b"])],
    { "x/a": "a", "x/b": "https", "y/b": "b" },
  ],
]);

// Precedence and regular expressions.
checkAll([
  [
    "the longest prefix wins after decoding, however it is spelled",
    [own("a", ["x /%61%61"]), own("b", ["x /aa/b"])],
    { "x/aa/b": "b", "x/aa/c": "a" },
  ],
  [
    "use-regex applies to the other Ingresses of its host that are for ingress-nginx",
    [nginx("a", ["x /a", "y /a"]), nginx("b", ["x /b[0-9]"], regex), own("c", ["x /c"])],
    { "x/B1": "b", "x/Abc": "a", "y/abc": "404", "x/cd": "404", "x/c/d": "c" },
  ],
  [
    "an Ingress that loses its only path does not turn the host's into expressions",
    [nginx("a", ["x /a"]), nginx("b", ["x /a"], regex)],
    { "x/a": "a", "x/abc": "404" },
    ["b: Ignoring x/a, which Ingress default/a already defines"],
  ],
  [
    "the rewrite-target of a host's oldest Ingress applies to its remaining paths, and so to the host",
    [nginx("a", ["x /a"], { "rewrite-target": "/a" })],
    { "x/abc": "a" },
  ],
  [
    "the longest expression wins, and then the last in the alphabet",
    [nginx("a", ["x /a.", "x /c.."], regex), nginx("b", ["x /ab", "x /c"], regex)],
    { "x/ab": "b", "x/ac": "a", "x/cde": "a", "x/c": "b" },
  ],
  [
    "a prefix leaves its own path to an Exact one, also on a host with expressions",
    [nginx("a", ["x /p"]), nginx("b", ["x =/p"]), nginx("c", ["x /c"], regex)],
    { "x/p": "b", "x/p/q": "a" },
  ],
  [
    "it does not if it is an expression itself",
    [nginx("a", ["x /p"], regex), nginx("b", ["x =/p"])],
    { "x/p": "a" },
  ],
  [
    "an invalid rewrite-target is ignored, and leaves the paths literal",
    [nginx("a", ["x /a"], { "rewrite-target": "/$unknown" })],
    { "x/a": "a", "x/abc": "404" },
    ["a: Ignoring nginx.ingress.kubernetes.io/rewrite-target: the variable $unknown"],
  ],
]);

// Canaries and restrictions.
checkAll([
  [
    "a canary shares the path of its host, whatever its age",
    [nginx("b", ["x /docs/"], canary), nginx("a", ["x /docs/", "x /docs", "y /docs/"])],
    { "x/docs/": "a or b", "x/docs": "a", "y/docs/": "a" },
  ],
  [
    "a canary shares the default backend of its host",
    [
      nginx("a", ["x /a"], { default: "c" }),
      own("e", ["y /e"], { default: "c" }),
      nginx("b", ["x /a"], { ...canary, default: "d" }),
      own("d", ["y /e"], { ...canary, default: "b" }),
    ],
    { "x/": "c or d", "y/": "c or b" },
  ],
  [
    "a canary gives a host no default backend",
    [nginx("a", ["x /a"]), nginx("b", ["x /a"], { ...canary, default: "d" })],
    { "x/a": "a or b", "x/": "404" },
    ["b: Ignoring the default backend: a canary needs another Ingress that has it"],
  ],
  [
    "a host that a restriction closes has no path left for any other rule",
    [own("a", ["x /a"], { "auth-tls-secret": "ca" }), own("b", ["- /"])],
    { "x/a": "503", "x/b": "503", "y/b": "b" },
    ["a: Responding with 503"],
  ],
]);

test.each([
  ["a rule", own("a", ["x /"]), "a"],
  ["the remaining paths of a host", nginx("a", ["x /a"]), "b"],
  ["a default backend", own("a", ["x /a"], { default: "a" }), "b"],
])(
  "on the machine's port, a route for any host yields only to an Ingress's rule: %s",
  (_, i, to) => {
    const httpRoutes = [route("r", [{ backendRefs: [backendRef("b")] }])];
    expect(serve([i], { gateways: [gateway("gw")], httpRoutes }).ask("x/")).toBe(to);
  },
);

test.each([
  ["login.x", false],
  ["login.y", false],
  ["a.login.y", true],
  ["login.z", true],
])("an auth-url for %s leaves the cluster only if no Ingress has that host: %p", (host, leaves) => {
  const guarded = own("a", ["app /"], { "auth-url": `http://${host}/` });
  const { plan } = serve([guarded, own("b", ["login.x /", "*.y /", "- /"])]);
  const rule = plan.frontends[0]!.listeners[0]!.rules.find(({ hostname }) => hostname === "app")!;
  expect(rule.action.access!.external!.backend !== undefined).toBe(leaves);
});
