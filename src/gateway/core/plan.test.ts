import { describe, expect, test } from "bun:test";
import type * as networking from "../../api/gen/networking/v1.ts";
import { attributesOf } from "../data/request.ts";
import { Router } from "../data/router.ts";
import {
  type Condition,
  type Gateway,
  GROUP,
  type HttpMatch,
  type ParentStatus,
  type Route,
} from "../model/api.ts";
import { CONTROLLER, FIELD_MANAGER, ingressFilter, unservedReason } from "../model/ownership.ts";
import {
  backend,
  backendRef,
  certificateFor,
  gateway,
  ingress,
  metadata,
  type Objects,
  parent,
  route,
  service,
  slice,
  snapshot,
  tlsSecret,
} from "../testing.ts";
import { withLocalhostService } from "./localhost.ts";
import { buildPlan } from "./plan.ts";
import { resolveBackend } from "./references.ts";

const services = ["a", "b", "c", "d", "other/a"].map((name) => service(name));
const planOf = (objects: Objects) => buildPlan(snapshot({ services, ...objects }));

/** Returns the Service or the status for "[METHOD ]HOST/PATH" on port 80. */
function routerOf(objects: Objects): (request: string, ...headers: string[]) => string | number {
  const router = new Router(planOf(objects).frontends.filter(({ port }) => port === 80));
  return (request, ...headers) => {
    const [, method = "GET", authority, path] = /^(?:(\w+) )?([^/]*)(.*)$/.exec(request)!;
    const rule = router.match(
      attributesOf({ method, authority: authority!, path: path!, headers })!,
    );
    if (typeof rule !== "object") return 404;
    const found = rule.action.targets[0]!.backend;
    return typeof found === "number" ? found : found.service.replace("default/", "");
  };
}

const brief = (conditions: readonly Condition[] = []) =>
  conditions.map(({ type, status, reason }) => `${type}=${status}:${reason}`);
const statusOf = <T>(objects: Objects, name: string) =>
  planOf(objects).statuses.find(({ object }) => object.metadata.name === name)?.status as T;
const gatewayStatus = (objects: Objects) => statusOf<NonNullable<Gateway["status"]>>(objects, "gw");
const routeConditions = (objects: Objects) =>
  brief(statusOf<Route["status"]>(objects, "r")?.parents[0]?.conditions);
const managedFields = (subresource?: string) => [
  { manager: FIELD_MANAGER, ...(subresource && { subresource }) },
];

describe("Ingress", () => {
  test("an exact path wins, then the longest prefix of whole segments", () => {
    const lookUp = routerOf({
      ingresses: [
        ingress("i", [
          "x Prefix / a",
          "x Prefix /foo/ b",
          "x Exact /foo c",
          "x ImplementationSpecific /foo/bar d",
        ]),
      ],
    });
    const results = [
      "x/",
      "x/foo",
      "x/foo/",
      "x/foobar",
      "x/foo/bar/baz",
      "x/foo/barn",
      "X.:8080/foo?q",
      "y/",
    ].map((request) => lookUp(request));
    expect(results).toEqual(["a", "c", "b", "a", "d", "b", "c", 404]);
  });

  test("a wildcard stands for one label, and loses to an exact host", () => {
    const lookUp = routerOf({
      ingresses: [ingress("i", ["*.x.org Prefix / a", "www.x.org Prefix / b", "- Prefix /any c"])],
    });
    expect(
      ["m.x.org/", "www.x.org/", "a.b.x.org/", "x.org/", "x.org/any"].map((request) =>
        lookUp(request),
      ),
    ).toEqual(["a", "b", 404, 404, "c"]);
  });

  test("a default backend serves only its own hosts, and one without rules all others", () => {
    const withRules = ingress("i", ["x Prefix /api a"], { defaultBackend: backend("b") });
    const lookUp = routerOf({
      ingresses: [withRules, ingress("j", [], { defaultBackend: backend("c") })],
    });
    expect([
      lookUp("x/api"),
      lookUp("x/"),
      lookUp("y/"),
      routerOf({ ingresses: [withRules] })("y/"),
    ]).toEqual(["a", "b", "c", 404]);
  });

  test("what cannot be served gets a warning", () => {
    const first = ingress("first", ["x Prefix / a"]);
    const second = ingress("second", ["x Prefix / b", "x Prefix /gone gone", "x Prefix /out out"], {
      tls: [{ secretName: "none" }],
    });
    second.metadata.annotations = {
      "nginx.ingress.kubernetes.io/limit-rps": "1",
      "cert-manager.io/issuer": "ca",
    };
    const objects = {
      ingresses: [second, first],
      services: [
        ...services,
        service("out", {}, { type: "ExternalName", externalName: "localhost" }),
      ],
    };
    expect(
      planOf(objects).warnings.map(({ object, message }) => `${object.metadata.name}: ${message}`),
    ).toEqual([
      "second: Ignoring annotations that kubun does not implement: nginx.ingress.kubernetes.io/limit-rps",
      "second: Ignoring x/, which Ingress default/first already defines",
      "second: Secret default/none not found; using a self-signed certificate",
      "second: Service default/gone not found",
      "second: Service default/out names localhost, which is local to the machine",
    ]);
    expect([routerOf(objects)("x/"), routerOf(objects)("x/gone")]).toEqual(["a", 503]);
  });

  test("what the class nginx leaves unused gets a warning", () => {
    const ofNginx = (name: string, rules: string[], spec: networking.IngressSpec) =>
      ingress(name, rules, { ingressClassName: "nginx", ...spec });
    const catchAll = ofNginx("a", [], { defaultBackend: backend("a") });
    catchAll.metadata.annotations = {
      "nginx.ingress.kubernetes.io/permanent-redirect": "https://blog.test/",
    };
    const objects = {
      adoptedClasses: ["nginx"],
      secrets: [tlsSecret("x", certificateFor("x.test"))],
      ingresses: [
        catchAll,
        ofNginx("b", [], { defaultBackend: backend("b") }),
        ofNginx("c", ["x.test Prefix /c c"], { tls: [{}] }),
        ofNginx("d", ["x.test Prefix /d d"], { tls: [{ secretName: "x" }] }),
      ],
    };
    expect(
      planOf(objects).warnings.map(({ object, message }) => `${object.metadata.name}: ${message}`),
    ).toEqual([
      "a: Ignoring nginx.ingress.kubernetes.io/permanent-redirect: as in ingress-nginx, it needs an Ingress with rules",
      "b: Ignoring the default backend for *, which Ingress default/a already sets",
      "d: Using a self-signed certificate for x.test: as in ingress-nginx, only the host's oldest Ingress with tls sets it",
    ]);
  });

  test("a canary of another controller gets no requests, even if it is the older one", () => {
    const canary = ingress("canary", ["x Prefix / b"]);
    canary.metadata.annotations = { "higress.io/canary": "true", "higress.io/canary-weight": "10" };
    const objects = { ingresses: [canary, ingress("production", ["x Prefix / a"])] };
    expect(routerOf(objects)("x/")).toBe("a");
    expect(planOf(objects).warnings).toMatchObject([
      { object: canary, reason: "UnsupportedAnnotation" },
    ]);
  });

  test("every spelling of a path goes to the same rule", () => {
    const find = routerOf({
      ingresses: [
        ingress("i", ["x Prefix / a", "x Prefix /admin b", "x Exact /café c", "x Exact /a%20b d"]),
      ],
    });
    for (const path of [
      "/%61dmin",
      "//admin",
      "/%2Fadmin",
      "/admin%2fusers",
      "/%2e%2fadmin",
      "/x/..//%61dmin/",
    ])
      expect(find(`x${path}`), path).toBe("b");
    const others = ["/caf%C3%A9", "/caf%c3%a9", "/a%20b", "/%2561dmin", "/admin%3F"];
    expect(others.map((path) => find(`x${path}`))).toEqual(["c", "c", "d", "a", "a"]);
    for (const path of ["/%", "/%zz", "/%00"])
      expect(attributesOf({ method: "GET", authority: "x", path, headers: [] })).toBeUndefined();
  });

  test("an adopted class is served until its IngressClass exists, and an unserved Ingress is explained", () => {
    const ours = { metadata: { name: "kubun" }, spec: { controller: CONTROLLER } };
    const theirs = { metadata: { name: "nginx" }, spec: { controller: "k8s.io/ingress-nginx" } };
    const named = ingress("i", [], { ingressClassName: "nginx" });
    const served = [
      ingressFilter([ours]),
      ingressFilter([ours], ["nginx"]),
      ingressFilter([ours, theirs], ["nginx"]),
    ];
    expect(served.map((isServed) => isServed(named))).toEqual([false, true, false]);
    expect(unservedReason(named, [ours]).message).toEndWith(
      "or run kubun up --name NAME --ingress-class nginx",
    );
    expect(unservedReason(named, [ours, theirs])).toMatchObject({
      message: expect.stringContaining("k8s.io/ingress-nginx has published no address"),
      isCertain: false,
    });
    expect(unservedReason(ingress("i", []), [ours, theirs]).message).toContain(
      "leaves it to the controller of nginx",
    );
    expect(unservedReason(ingress("i", []), []).message).toContain("kubun was deleted");
  });

  test("a path that looks like a pattern gets a warning", () => {
    expect(
      planOf({ ingresses: [ingress("i", ["x ImplementationSpecific /app/* a"])] }).warnings,
    ).toMatchObject([
      { reason: "LiteralPath", message: expect.stringContaining("For a prefix, write /app/;") },
    ]);
  });

  test("an ExternalName leads to another Service or out of the cluster, but not to the machine or in a loop", () => {
    const resolved = (externalName: string) => {
      const objects = snapshot({
        services: [...services, service("out", {}, { type: "ExternalName", externalName })],
      });
      const found = resolveBackend(objects, "default/out", "http");
      return "reason" in found ? found.reason : (found.external ?? found.service);
    };
    expect(
      [
        "a.other.svc.cluster.local",
        "example.com.",
        "out.default.svc",
        "127.0.0.1",
        "a.localhost",
      ].map(resolved),
    ).toEqual([
      "other/a",
      { host: "example.com", port: 80 },
      "BackendNotFound",
      "RefNotPermitted",
      "RefNotPermitted",
    ]);
  });

  test("pods reach everything on localhost through one Service, also on the machine's fallback port", () => {
    const planned = planOf({
      ingresses: [ingress("i", ["x Prefix / a"])],
      gateways: [gateway("gw", [{}, { port: 81 }])],
    });
    const { frontendServices, frontends } = withLocalhostService(planned, new Map([[80, 8880]]));
    expect(frontendServices.at(-1)).toMatchObject({
      metadata: { name: "kubun-localhost" },
      ports: [80, 8880, 443],
    });
    expect(frontends.filter(({ port }) => port === 8880)).toHaveLength(2);
    expect(withLocalhostService(planOf({}), new Map()).frontendServices).toEqual([]);
  });

  test("an Ingress without a class is served only while no other controller may want it", () => {
    const classOf = (name: string, isDefault = false): networking.IngressClass => ({
      metadata: {
        name,
        annotations: { "ingressclass.kubernetes.io/is-default-class": String(isDefault) },
      },
      spec: { controller: name === "kubun" ? CONTROLLER : "example.com/other" },
    });
    const plain = ingress("i", []);
    const published = { ...plain, status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } } };
    const alone = ingressFilter([classOf("kubun")]);
    expect([
      alone(plain),
      alone(published),
      alone({ ...published, metadata: { managedFields: managedFields("status") } }),
    ]).toEqual([true, false, true]);
    expect(alone(ingress("i", [], { ingressClassName: "nginx" }))).toBe(false);
    expect(
      alone({ ...plain, metadata: { annotations: { "kubernetes.io/ingress.class": "nginx" } } }),
    ).toBe(false);
    const beside = (ours: boolean, theirs: boolean) =>
      ingressFilter([classOf("kubun", ours), classOf("nginx", theirs)]);
    expect([
      beside(false, false)(plain),
      beside(false, true)(plain),
      beside(true, true)(plain),
      beside(true, false)(plain),
    ]).toEqual([false, false, false, true]);
    expect(beside(false, true)(ingress("i", [], { ingressClassName: "kubun" }))).toBe(true);
  });

  test("only an address that the controller published is withdrawn from an Ingress of another class", () => {
    const theirs = {
      ...ingress("theirs", [], { ingressClassName: "nginx" }),
      status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } },
    };
    const moved = {
      ...theirs,
      metadata: { name: "moved", managedFields: managedFields("status") },
    };
    const { statuses, frontendServices } = planOf({ ingresses: [theirs, moved] });
    expect(statuses.map(({ object, status }) => [object.metadata.name, status])).toEqual([
      ["moved", { loadBalancer: {} }],
    ]);
    expect(frontendServices).toEqual([]);
  });
});

describe("Gateway API", () => {
  const prefix = (value: string) => ({ path: { type: "PathPrefix", value } });
  const exact = (name: string, value: string) => [{ type: "Exact", name, value }];

  test("matches take precedence by path, method, headers, query and age", () => {
    const older = route<HttpMatch>("z", [
      { matches: [prefix("/")], backendRefs: [backendRef("a")] },
      {
        matches: [
          { ...prefix("/"), queryParams: exact("q", "é") },
          { path: { type: "RegularExpression", value: "/v[0-9]+" } },
        ],
        backendRefs: [backendRef("b")],
      },
      {
        matches: [{ ...prefix("/"), headers: exact("X-Env", "beta") }],
        backendRefs: [backendRef("c")],
      },
      {
        matches: [{ ...prefix("/"), method: "PUT" }, prefix("/long")],
        backendRefs: [backendRef("d")],
      },
    ]);
    const lookUp = routerOf({
      gateways: [gateway("gw")],
      httpRoutes: [route("newer", [{ backendRefs: [backendRef("d")] }]), older],
    });
    const beta = ["x-env", "beta"];
    expect([
      lookUp("x/"),
      lookUp("x/?q=%C3%A9"),
      lookUp("x/?q=%C3%A9", ...beta),
      lookUp("PUT x/", ...beta),
      lookUp("x/long", ...beta),
      lookUp("x/v12"),
      lookUp("x/v12/"),
    ]).toEqual([..."abcddba"]);
  });

  test("a request goes only to the routes of the most specific listener", () => {
    const on = (sectionName: string, name: string, path: string) =>
      route(name, [{ matches: [prefix(path)], backendRefs: [backendRef(name)] }], {
        parentRefs: [parent("gw", { sectionName })],
      });
    const lookUp = routerOf({
      gateways: [gateway("gw", [{}, { hostname: "*.x.org" }])],
      httpRoutes: [on("l0", "a", "/"), on("l1", "b", "/b")],
    });
    expect([lookUp("y/"), lookUp("a.b.x.org/b"), lookUp("a.x.org/")]).toEqual(["a", "b", 404]);
  });

  test("a GRPCRoute takes only gRPC requests", () => {
    const calls = route("g", [
      { matches: [{ method: { type: "Exact", method: "Get" } }], backendRefs: [backendRef("b")] },
      { matches: [{ method: { type: "Exact", service: "p.S" } }], backendRefs: [backendRef("c")] },
    ]);
    const lookUp = routerOf({
      gateways: [gateway("gw")],
      httpRoutes: [route("h", [{ backendRefs: [backendRef("a")] }])],
      grpcRoutes: [calls],
    });
    const grpc = ["content-type", "application/grpc+proto"];
    expect([
      lookUp("POST x/p.S/Get"),
      lookUp("POST x/p.T/Get", ...grpc),
      lookUp("POST x/p.S/Get", ...grpc),
    ]).toEqual(["a", "b", "c"]);
  });

  test("on the machine's port, the object that names the host most specifically wins", () => {
    const named = route("r", [{ backendRefs: [backendRef("b")] }], { hostnames: ["b.localhost"] });
    const lookUp = routerOf({
      ingresses: [ingress("i", ["- Prefix / a"])],
      gateways: [gateway("gw")],
      httpRoutes: [named],
    });
    expect([lookUp("a.localhost/"), lookUp("b.localhost/")]).toEqual(["a", "b"]);
  });

  const modifier = (name: string, value: string) => ({
    filters: [{ type: "RequestHeaderModifier", requestHeaderModifier: { set: [{ name, value }] } }],
  });
  test.each([
    [
      "Accepted=False:NoMatchingParent",
      route("r", [], { parentRefs: [parent("gw", { port: 81 })] }),
    ],
    [
      "Accepted=False:NotAllowedByListeners",
      route("other/r", [], { parentRefs: [parent("gw", { namespace: "default" })] }),
    ],
    ["Accepted=False:NoMatchingListenerHostname", route("r", [], { hostnames: ["y.org"] })],
    [
      "Accepted=False:UnsupportedValue",
      route("r", [{ matches: [{ path: { type: "RegularExpression", value: "(" } }] }]),
    ],
    ["Accepted=False:UnsupportedValue", route("r", [modifier("Content-Length", "0")])],
    ["Accepted=False:UnsupportedValue", route("r", [modifier("X-A", "1\r\nX-B: 2")])],
    [
      "Accepted=False:UnsupportedValue",
      route("r", [
        { filters: [{ type: "URLRewrite", urlRewrite: { path: { replaceFullPath: "/a b" } } }] },
      ]),
    ],
    ["Accepted=False:UnsupportedValue", route("r", [{ filters: [{ type: "ExternalAuth" }] }])],
    [
      "ResolvedRefs=False:BackendNotFound",
      route("r", [{ backendRefs: [backendRef("a", { port: 81 })] }]),
    ],
    [
      "ResolvedRefs=False:InvalidKind",
      route("r", [{ backendRefs: [backendRef("a", { kind: "Bucket" })] }]),
    ],
    [
      "ResolvedRefs=False:InvalidKind",
      route("r", [
        {
          filters: [{ type: "ExtensionRef", extensionRef: backendRef("auth") }],
          backendRefs: [backendRef("a")],
        },
      ]),
    ],
    [
      "ResolvedRefs=False:RefNotPermitted",
      route("r", [{ backendRefs: [backendRef("a", { namespace: "other" })] }]),
    ],
  ])("a route with %s reaches no backend", (condition, invalid) => {
    const objects = { gateways: [gateway("gw", [{ hostname: "*.x.org" }])], httpRoutes: [invalid] };
    expect(routeConditions(objects)).toContain(condition);
    expect(routerOf(objects)("www.x.org/")).toBe(condition.startsWith("Accepted") ? 404 : 500);
  });

  test("a ReferenceGrant allows only what it names", () => {
    const grant = (kind: string, name: string) => ({
      metadata: metadata("other/g"),
      spec: {
        from: [{ group: GROUP, kind, namespace: "default" }],
        to: [{ group: "", kind: "Service", name }],
      },
    });
    const httpRoutes = [route("r", [{ backendRefs: [backendRef("a", { namespace: "other" })] }])];
    const lookUp = (kind: string, name: string) =>
      routerOf({ gateways: [gateway("gw")], httpRoutes, referenceGrants: [grant(kind, name)] })(
        "x/",
      );
    expect([lookUp("HTTPRoute", "a"), lookUp("HTTPRoute", "b"), lookUp("GRPCRoute", "a")]).toEqual([
      "other/a",
      500,
      500,
    ]);
  });

  test("entries of other controllers stay, and a second plan changes nothing", () => {
    const foreign: ParentStatus = {
      parentRef: parent("theirs"),
      controllerName: "example.com/other",
      conditions: [],
    };
    const stale: ParentStatus = {
      parentRef: parent("deleted"),
      controllerName: CONTROLLER,
      conditions: [],
    };
    const given = route("r", [], { parentRefs: [parent("gw"), parent("theirs")] });
    const gateways = [gateway("gw"), gateway("theirs", [{}], { gatewayClassName: "other" })];
    const status = statusOf<NonNullable<Route["status"]>>(
      { gateways, httpRoutes: [{ ...given, status: { parents: [stale, foreign] } }] },
      "r",
    );
    expect(status.parents.map(({ parentRef }) => parentRef.name)).toEqual(["theirs", "gw"]);
    expect(
      statusOf<object>(
        { gateways, httpRoutes: [{ ...given, status }], now: "2027-01-01T00:00:00Z" },
        "r",
      ),
    ).toEqual(status);
    expect(statusOf({ gateways }, "theirs")).toBeUndefined();
  });

  test("a Gateway is programmed once its own Service leads to the controller", () => {
    const gateways = [gateway("gw")];
    const own = {
      metadata: { ...metadata("gw-kubun"), managedFields: managedFields() },
      spec: { clusterIP: "10.96.0.9", ports: [{ port: 80 }] },
    };
    const endpointSlices = [
      { ...slice(1), metadata: metadata("gw-kubun"), ports: [{ name: "port-80", port: 40000 }] },
    ];
    const users = { ...own, metadata: metadata("gw-kubun") };
    for (const objects of [{}, { services: [own] }, { services: [users], endpointSlices }])
      expect(brief(gatewayStatus({ gateways, ...objects }).conditions)).toEqual([
        "Accepted=True:Accepted",
        "Programmed=False:AddressNotAssigned",
      ]);
    const { conditions, addresses } = gatewayStatus({ gateways, services: [own], endpointSlices });
    expect([brief(conditions)[1], addresses]).toEqual([
      "Programmed=True:Programmed",
      [{ type: "IPAddress", value: "10.96.0.9" }],
    ]);
  });

  test("every Gateway gets a valid and distinct Service name", () => {
    const names = planOf({
      gateways: ["a.b", "a-b", "1st", "x".repeat(253), "x".repeat(252)].map((name) =>
        gateway(name),
      ),
    }).frontendServices.map(({ metadata }) => metadata.name);
    expect(new Set(names).size).toBe(5);
    for (const name of names) expect(name).toMatch(/^[a-z][-a-z0-9]{0,61}[a-z0-9]$/);
  });

  const https = (name: string, port = 443) => ({
    port,
    protocol: "HTTPS",
    tls: { certificateRefs: [{ group: "", kind: "Secret", name }] },
  });
  const secrets = [
    tlsSecret("good", certificateFor("x")),
    tlsSecret("mixed", { ...certificateFor("x"), key: certificateFor("y").key }),
  ];
  test.each([
    ["Accepted=False:UnsupportedProtocol", gateway("gw", [{ protocol: "TCP" }])],
    ["Conflicted=True:ProtocolConflict", gateway("gw", [{}, https("good", 80)])],
    ["ResolvedRefs=False:InvalidCertificateRef", gateway("gw", [https("mixed")])],
    [
      "ResolvedRefs=False:InvalidRouteKinds",
      gateway("gw", [{ allowedRoutes: { kinds: [{ group: GROUP, kind: "TCPRoute" }] } }]),
    ],
    ["Accepted=False:UnsupportedValue", gateway("gw", [https("good")], { tls: { frontend: {} } })],
  ])("a listener with %s is not served", (condition, invalid) => {
    const objects = { gateways: [invalid], secrets };
    expect(brief(gatewayStatus(objects).listeners![0]!.conditions)).toEqual(
      expect.arrayContaining([condition, "Programmed=False:Invalid"]),
    );
    expect(planOf(objects).frontends).toEqual([]);
  });
});
