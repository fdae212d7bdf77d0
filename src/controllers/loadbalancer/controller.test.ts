import { expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { coreEvents, resource, services } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";

test("a loadBalancerIP that is ignored is reported once, each time that it is set", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  await using manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    clock,
    controllers: ["service"],
    loadBalancerCidr: "192.0.2.0/24",
  });
  await manager.start();
  const all = resource(api, services, "default");
  await all.create({ metadata: { name: "web" }, spec: { type: "LoadBalancer" } });
  const warnings = () => api.all(coreEvents).filter((e) => e.reason === "LoadBalancerIPIgnored");
  for (const [change, total] of [
    [{ loadBalancerIP: "198.51.100.1" }, 1],
    [{ sessionAffinity: "ClientIP" }, 1],
    [{ loadBalancerIP: null }, 1],
    [{ loadBalancerIP: "198.51.100.1" }, 2],
    [{ loadBalancerIP: "198.51.100.2" }, 3],
  ] as const) {
    await api.idle();
    await all.patch("web", "merge", { spec: change });
    await api.idle();
    clock.advance(5000);
    await api.idle();
    expect(warnings().reduce((sum, { count = 1 }) => sum + count, 0)).toBe(total);
  }
  const { ip } = (await all.get("web")).status!.loadBalancer!.ingress![0]!;
  expect(warnings()[0]!.message).toEndWith(`so the Service has ${ip}`);
});
