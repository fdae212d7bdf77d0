import { afterEach, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { freePort } from "../testing/ports.ts";
import { HealthChecks, healthCheckHosts, healthCheckOf } from "./health-checks.ts";
import { service, slice } from "./testing.ts";

let healthy = true;
let listed: string[] = [];
const failures: string[] = [];
const checks = new HealthChecks({
  isHealthy: () => healthy,
  hosts: () => healthCheckHosts(listed),
  onListenError: (s, port) => failures.push(`${s.metadata.name} ${port}`),
});
afterEach(() => {
  listed = [];
  return checks.stop();
});

const balancer = (port: number): coreV1.Service =>
  service("web", {
    type: "LoadBalancer",
    clusterIP: "10.96.0.1",
    externalTrafficPolicy: "Local",
    healthCheckNodePort: port,
    ports: [{ port: 80, protocol: "TCP" }],
  });
const probe = async (port: number) => {
  const answer = await fetch(`http://127.0.0.1:${port}/`);
  return [
    answer.status,
    answer.headers.get("X-Load-Balancing-Endpoint-Weight"),
    await answer.json(),
  ];
};

test("a health check reports the number of ready local endpoints", async () => {
  const port = freePort();
  const s = balancer(port);
  const set = (...backends: Parameters<typeof slice>[1]) => {
    const slices = [slice("web", backends, [{ port: 8080, protocol: "TCP" }])];
    checks.set("default/web", s, healthCheckOf(s, slices, "n1"));
    checks.apply();
  };
  const body = (localEndpoints: number) => ({
    service: { namespace: "default", name: "web" },
    localEndpoints,
    serviceProxyHealthy: healthy,
  });
  set(
    { ip: "10.0.0.1" },
    { ip: "10.0.0.2" },
    { ip: "10.0.0.3", ready: false },
    { ip: "10.0.0.4", node: "n2" },
  );
  expect(await probe(port)).toEqual([200, "2", body(2)]);
  set({ ip: "10.0.0.4", node: "n2" });
  expect(await probe(port)).toEqual([503, "0", body(0)]);
  set({ ip: "10.0.0.1" });
  healthy = false;
  expect(await probe(port)).toEqual([503, "1", body(1)]);
  healthy = true;
  checks.set("default/web", undefined, undefined);
  checks.apply();
  expect(await probe(port).catch(() => "refused")).toBe("refused");
});

test("a port that is in use is reported once, and opened when it is free", async () => {
  const other = Bun.serve({ hostname: "0.0.0.0", port: 0, fetch: () => new Response("other") });
  const port = other.port!;
  checks.set("default/web", balancer(port), { port, endpoints: 1 });
  checks.apply();
  checks.retry();
  expect(failures).toEqual([`web ${port}`]);
  await other.stop(true);
  checks.retry();
  expect((await probe(port))[0]).toBe(200);
});

test("a health check listens only on the addresses of --nodeport-addresses", async () => {
  const port = freePort();
  const status = () =>
    probe(port).then(
      ([code]) => code,
      () => "refused",
    );
  listed = ["198.51.100.0/24", "2001:db8::/64"];
  checks.set("default/web", balancer(port), { port, endpoints: 1 });
  checks.apply();
  expect(await status()).toBe("refused");
  listed = ["127.0.0.0/8", "2001:db8::/64"];
  checks.retry();
  expect(await status()).toBe(200);
});

test("only LoadBalancer Services with externalTrafficPolicy Local have a health check", () => {
  const withSpec = (spec: Partial<coreV1.ServiceSpec>) => {
    const s = balancer(30_000);
    return healthCheckOf({ ...s, spec: { ...s.spec!, ...spec } }, [], "n1");
  };
  expect(withSpec({})).toEqual({ port: 30_000, endpoints: 0 });
  expect([
    withSpec({ type: "NodePort" }),
    withSpec({ externalTrafficPolicy: "Cluster" }),
    withSpec({ clusterIP: "None" }),
  ]).toEqual([undefined, undefined, undefined]);
});

test("an endpoint counts only in a slice that has a usable port", () => {
  const count = (port: number) =>
    healthCheckOf(balancer(30_000), [slice("web", [{ ip: "10.0.0.1" }], [{ port }])], "n1")!
      .endpoints;
  expect([65_535, 65_536].map(count)).toEqual([1, 0]);
});

test("a dual-stack pod counts once, and one that another proxy serves not at all", () => {
  const slices = ["10.0.0.1", "fd00::1", "10.0.0.2"].map((ip) =>
    slice("web", [{ ip }], [{ port: 80 }]),
  );
  slices[2]!.metadata.labels = { "service.kubernetes.io/service-proxy-name": "other" };
  expect(healthCheckOf(balancer(30_000), slices, "n1")!.endpoints).toBe(1);
});
