// Races between syncs and drift checks, with a fake nft that can be paused.
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DEFAULT_VERSION } from "../api/version.ts";
import { InformerFactory } from "../client/informer.ts";
import { endpointSlices, services } from "../client/resources.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { until } from "../testing/until.ts";
import { Proxy as KubeProxy } from "./mod.ts";
import { service, slice } from "./testing.ts";

/**
 * Lists what was last applied. The files hold-list and hold-apply pause those
 * commands, and hold-success makes an apply fail.
 */
const program = (dir: string) => `#!/bin/sh
cd ${dir}
case "$*" in
  *"list table"*)
    found=$(cat table); echo "list begins" >> log
    while [ -e hold-list ]; do sleep 0.01; done
    echo "$found";;
  *"nft -f"*)
    echo "apply begins" >> log; cat > next-$$
    while [ -e hold-apply ]; do sleep 0.01; done
    [ -e hold-success ] && exit 1
    mv next-$$ table; echo "apply ends" >> log;;
esac
`;

const inDefault = { namespace: "default" };
let dir: string;
let api: MemoryApi;
let informers: InformerFactory;
let proxy: InstanceType<typeof KubeProxy>;
let clock: SimulatedClock;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "resync-"));
  const path = join(dir, "nft");
  writeFileSync(path, program(dir), { mode: 0o755 });
  api = new MemoryApi();
  informers = new InformerFactory(api);
  clock = new SimulatedClock();
  proxy = new KubeProxy({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    informers,
    nodeName: "n1",
    tableName: "t",
    podCidrs: ["10.0.0.0/8"],
    commandPrefix: [path],
    clock,
  });
  const started = proxy.start();
  informers.start();
  await started;
});
afterEach(async () => {
  for (const what of ["list", "apply"] as const) release(what);
  await proxy.stop();
  await informers.stop();
  rmSync(dir, { recursive: true, force: true });
});

const hold = (what: "list" | "apply" | "success") => writeFileSync(join(dir, `hold-${what}`), "");
const release = (what: "list" | "apply" | "success") =>
  rmSync(join(dir, `hold-${what}`), { force: true });
const table = () => readFileSync(join(dir, "table"), "utf8");
const log = () => readFileSync(join(dir, "log"), "utf8").trim().split("\n");
const metric = (name: string) =>
  Number(new RegExp(`^${name} (\\S+)$`, "m").exec(proxy.metrics.text())?.[1] ?? 0);
const syncs = () => metric("kubeproxy_sync_proxy_rules_duration_seconds_count");
const repairs = () => metric("kubun_proxy_drift_repairs_total");

/** Creates a Service, and waits until the proxy has scheduled its sync. */
async function make(name: string, clusterIP: string): Promise<void> {
  const before = metric("kubeproxy_sync_proxy_rules_endpoint_changes_total");
  await api.create(
    { ...services, ...inDefault },
    service(name, { clusterIP, ports: [{ port: 80, protocol: "TCP" }] }),
  );
  await api.create(
    { ...endpointSlices, ...inDefault },
    slice(name, [{ ip: "10.0.0.9" }], [{ port: 80, protocol: "TCP" }]),
  );
  await until(
    "the change is known",
    () => metric("kubeproxy_sync_proxy_rules_endpoint_changes_total") > before,
  );
}

test("a listing that a sync overtakes is given up", async () => {
  hold("list");
  const resyncing = proxy.resync();
  await until("the list begins", () => log().includes("list begins"));
  await make("a", "10.96.0.1");
  const before = syncs();
  clock.advance(1000);
  await until("the sync has ended", () => syncs() > before);
  clock.advance(1000);
  await resyncing;
  expect(repairs()).toBe(0);
});

test("a listing from before a sync does not become the baseline", async () => {
  hold("list");
  const resyncing = proxy.resync();
  await until("the list begins", () => log().includes("list begins"));
  await make("a", "10.96.0.1");
  const before = syncs();
  clock.advance(1000);
  await until("the sync has ended", () => syncs() > before);
  release("list");
  await resyncing;
  await proxy.resync();
  await proxy.resync();
  expect(repairs()).toBe(0);
});

test("concurrent resyncs all wait for the repair", async () => {
  await proxy.resync();
  writeFileSync(join(dir, "table"), "changed by another program");
  hold("list");
  const lists = log().length;
  const resyncs = [proxy.resync(), proxy.resync()];
  await until("both lists begin", () => log().length === lists + 2);
  hold("apply");
  release("list");
  const seen = resyncs.map((condition) => condition.then(table));
  await until("the repair begins", () => log().at(-1) === "apply begins");
  // Give the second resync time to return too early.
  await Promise.race([...seen, Bun.sleep(200)]);
  release("apply");
  for (const text of await Promise.all(seen))
    expect(text).not.toContain("changed by another program");
  expect(repairs()).toBe(1);
});

test("a sync that falls due during a repair comes after it", async () => {
  await proxy.resync();
  writeFileSync(join(dir, "table"), "changed by another program");
  await make("a", "10.96.0.1");
  hold("apply");
  const repair = proxy.resync();
  await until("the repair begins", () => log().at(-1) === "apply begins");
  await make("b", "10.96.0.2");
  clock.advance(1000);
  release("apply");
  await repair;
  clock.advance(1000);
  await until("the second service is there", () => table().includes("10.96.0.2"));
  const applies = log().filter((l) => l.startsWith("apply"));
  expect(applies).toEqual(applies.map((_, i) => (i % 2 === 0 ? "apply begins" : "apply ends")));
});

test("setting the clock back does not delay a sync", async () => {
  for (const [name, address] of [
    ["a", "10.96.0.1"],
    ["b", "10.96.0.2"],
  ] as const) {
    await make(name, address);
    const before = syncs();
    clock.advance(2000);
    await until(`the sync of ${name} has ended`, () => syncs() > before);
    clock.stepWallClock(-3_600_000);
  }
});

test.each([
  [{}, true],
  [{ kubernetesVersion: "1.36" }, true],
  [{ kubernetesVersion: "1.36", featureGates: { AllowServiceExternalIPs: false } }, false],
] as const)("with %j, externalIPs have rules: %p", async (features, hasRules) => {
  await proxy.stop();
  const spec = { clusterIP: "10.96.0.7", externalIPs: ["192.0.2.7"], ports: [{ port: 80 }] };
  await api.create({ ...services, ...inDefault }, service("outer", spec));
  proxy = new KubeProxy({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    nodeName: "n1",
    tableName: "t",
    podCidrs: ["10.0.0.0/8"],
    commandPrefix: [join(dir, "nft")],
    clock,
    ...features,
  });
  await proxy.start();
  expect([table().includes("10.96.0.7"), table().includes("192.0.2.7")]).toEqual([true, hasRules]);
});

test("a failed sync is retried without a further change", async () => {
  hold("success");
  await make("a", "10.96.0.1");
  clock.advance(1000);
  await until("the sync has failed", () => proxy.notReady());
  release("success");
  clock.advance(5000);
  await until("the retry", () => table().includes("10.96.0.1"));
});

test("a Service whose rules cannot be built does not stop the others", async () => {
  const spec = {
    clusterIP: "10.96.0.9",
    ports: [{ port: 80 }],
    loadBalancerSourceRanges: ["none"],
  };
  const status = { loadBalancer: { ingress: [{ ip: "192.0.2.7" }] } };
  await api.create({ ...services, ...inDefault }, { ...service("bad", spec), status });
  await make("a", "10.96.0.1");
  await api.idle();
  const before = syncs();
  clock.advance(1000);
  await until("the sync has ended", () => syncs() > before || proxy.notReady());
  expect(table()).toContain("10.96.0.1");
});
