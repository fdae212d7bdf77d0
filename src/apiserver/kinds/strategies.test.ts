// The strategies of individual kinds.
import { afterAll, expect, test } from "bun:test";
import { startApiServer } from "../../testing/api-server.ts";

const s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
afterAll(() => s[Symbol.asyncDispose]());

const CORE = "/api/v1/namespaces/default";
const patch = (path: string, body: object) =>
  s.call("PATCH", path, body, "application/merge-patch+json");
const containers = [{ name: "c", image: "c" }];

test("the AppArmor profile of an annotation becomes the container's, unless it has one", async () => {
  const key = (name: string) => `container.apparmor.security.beta.kubernetes.io/${name}`;
  const own = {
    name: "own",
    image: "c",
    securityContext: { appArmorProfile: { type: "RuntimeDefault" } },
  };
  const { body, headers } = await s.call("POST", `${CORE}/pods`, {
    metadata: {
      name: "confined",
      annotations: { [key("c")]: "localhost/strict", [key("own")]: "runtime/default" },
    },
    spec: { containers: [...containers, own, { name: "free", image: "c" }] },
  });
  expect(body.spec.containers.map((c: typeof own) => c.securityContext?.appArmorProfile)).toEqual([
    { type: "Localhost", localhostProfile: "strict" },
    { type: "RuntimeDefault" },
    undefined,
  ]);
  expect(headers.get("warning")).toContain(
    `metadata.annotations[${key("c")}]: deprecated since v1.30`,
  );
});

test("a gated pod's condition has a transition time", async () => {
  const { body } = await s.call("POST", `${CORE}/pods`, {
    metadata: { name: "gated" },
    spec: { containers, schedulingGates: [{ name: "a" }] },
  });
  expect(body.status.conditions).toMatchObject([
    { reason: "SchedulingGated", lastTransitionTime: body.metadata.creationTimestamp },
  ]);
});

test("observedGeneration survives an update by an older client", async () => {
  await s.call("POST", `${CORE}/pods`, { metadata: { name: "seen" }, spec: { containers } });
  const report = async (observedGeneration: number | null) => {
    const conditions = [{ type: "Ready", status: "True", observedGeneration }];
    const { status } = (
      await patch(`${CORE}/pods/seen/status`, { status: { observedGeneration, conditions } })
    ).body;
    return [status.observedGeneration, status.conditions[0].observedGeneration];
  };
  expect([await report(1), await report(null), await report(2)]).toEqual(
    [1, 1, 2].map((n) => [n, n]),
  );
});

test("a Service that stops being a LoadBalancer loses its ingress status", async () => {
  await s.call("POST", `${CORE}/services`, {
    metadata: { name: "a" },
    spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
  });
  await patch(`${CORE}/services/a/status`, {
    status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } },
  });
  expect(
    (await patch(`${CORE}/services/a`, { spec: { selector: { a: "b" } } })).body.status.loadBalancer
      .ingress,
  ).toHaveLength(1);
  expect((await patch(`${CORE}/services/a`, { spec: { type: "ClusterIP" } })).body.status).toEqual({
    loadBalancer: {},
  });
});

test("a namespace is terminating exactly when it was deleted", async () => {
  const path = "/api/v1/namespaces/short";
  const say = async (phase: string) => (await patch(`${path}/status`, { status: { phase } })).code;
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "short" } });
  expect([await say("Terminating"), await say("Active")]).toEqual([422, 200]);
  await s.call("DELETE", path);
  expect([await say("Terminating"), await say("Active")]).toEqual([200, 422]);
});

test("only one PriorityClass is the default, and the system's cannot be deleted", async () => {
  const classes = "/apis/scheduling.k8s.io/v1/priorityclasses";
  const make = (name: string) =>
    s.call("POST", classes, { metadata: { name }, globalDefault: true });
  expect((await make("one")).code).toBe(201);
  expect((await make("two")).body.message).toEndWith(
    "PriorityClass one is already marked as default. Only one default can exist",
  );
  expect((await patch(`${classes}/one`, { description: "a" })).code).toBe(200);
  expect((await s.call("DELETE", `${classes}/one`)).code).toBe(200);
  expect((await s.call("DELETE", `${classes}/system-node-critical`)).code).toBe(403);
});

test("a TokenRequest response has its kind, even if the request lacks it", async () => {
  await s.call("POST", `${CORE}/serviceaccounts`, { metadata: { name: "a" } });
  const { body } = await s.call("POST", `${CORE}/serviceaccounts/a/token`, { spec: {} });
  expect([body.apiVersion, body.kind]).toEqual(["authentication.k8s.io/v1", "TokenRequest"]);
});

test("a load balancer's status has addresses and names, and only a load balancer has one", async () => {
  const ingresses = "/apis/networking.k8s.io/v1/namespaces/default/ingresses";
  const ports = [{ port: 80 }];
  await s.call("POST", `${CORE}/services`, {
    metadata: { name: "outer" },
    spec: { type: "LoadBalancer", ports },
  });
  await s.call("POST", `${CORE}/services`, { metadata: { name: "inner" }, spec: { ports } });
  await s.call("POST", ingresses, {
    metadata: { name: "a" },
    spec: { defaultBackend: { service: { name: "a", port: { number: 80 } } } },
  });
  const refused = async (path: string, one: object) => {
    const { body } = await patch(`${path}/status`, {
      status: { loadBalancer: { ingress: [one] } },
    });
    return body.details?.causes
      .map(({ field }: { field: string }) => field.split(".").at(-1))
      .join();
  };
  for (const path of [`${CORE}/services/outer`, `${ingresses}/a`]) {
    expect(await refused(path, { ip: "192.0.2.1", hostname: "lb.example" })).toBeUndefined();
    expect(await refused(path, { ip: "lb.example", hostname: "192.0.2.1" })).toBe("ip,hostname");
  }
  expect(await refused(`${CORE}/services/outer`, { ip: "192.0.2.1", ipMode: "vip" })).toBe(
    "ipMode",
  );
  expect(await refused(`${CORE}/services/inner`, { ip: "192.0.2.1" })).toBe("ingress");
});
