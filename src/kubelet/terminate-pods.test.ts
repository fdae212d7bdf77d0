import { expect, test } from "bun:test";
import { SYSTEM_CLUSTER_CRITICAL } from "../api/rules/well-known.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { untilTrue } from "../testing/until.ts";
import { terminatePods } from "./terminate-pods.ts";
import { startMemoryNode } from "./testing/memory-runtime.ts";

test("critical pods are stopped after the others have ended", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime, socket } = fixture;
  const spec = { terminationGracePeriodSeconds: 600 };
  const lifecycle = { preStop: { exec: { command: ["drain"] } } };
  await node.run("dns", "", {}, { ...spec, priority: SYSTEM_CLUSTER_CRITICAL });
  await node.run("web", "", { lifecycle }, spec);
  await Promise.all(["dns", "web"].map((name) => node.waitForReady(name)));
  await node.kubelet.stop();
  const endHook = runtime.hold("drain");
  const stopped = terminatePods({ kubernetesVersion: DEFAULT_VERSION, runtimeEndpoint: socket });
  await untilTrue(() => runtime.commands.includes("drain"));
  endHook();
  await stopped;
  const stops = runtime.calls.filter((call) => call.startsWith("stop"));
  expect(stops.map((call) => call.split(" ")[1])).toEqual(["web/c", "dns/c"]);
});

test("sparesCritical leaves critical pods running", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime, socket } = fixture;
  await node.run("dns", "", {}, { priority: SYSTEM_CLUSTER_CRITICAL });
  await node.run("web", "");
  await Promise.all(["dns", "web"].map((name) => node.waitForReady(name)));
  await node.kubelet.stop();
  await terminatePods({
    kubernetesVersion: DEFAULT_VERSION,
    runtimeEndpoint: socket,
    sparesCritical: true,
  });
  const stops = runtime.calls.filter((call) => call.startsWith("stop"));
  expect(stops.map((call) => call.split(" ")[1])).toEqual(["web/c"]);
});
