import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { logger } from "../../platform/log.ts";
import { realClock } from "../../platform/time/clock.ts";
import type { VolumeUsage } from "../volumes/usage.ts";
import { ClaimMetrics } from "./claim-metrics.ts";

const size = (bytes: number) => ({ bytes, inodes: bytes / 10 });
const pod = (name: string, volumes: coreV1.Volume[]): coreV1.Pod => ({
  metadata: { name, namespace: "ns", uid: name },
  spec: { containers: [], volumes },
});

test("a shared PVC is reported once, and only while a pod has it (kubernetes#133890)", async () => {
  const measured: string[] = [];
  const usage = async ({ metadata }: coreV1.Pod) => {
    measured.push(metadata.name!);
    const found = { capacity: size(100), free: size(70), used: size(30) };
    if (metadata.name === "going") throw new Error("ENOENT");
    return new Map<string, VolumeUsage & { claim?: string }>([
      ["data", { ...found, claim: "c" }],
      ["scratch", found],
    ]);
  };
  const metrics = new ClaimMetrics({
    volumes: { usage },
    clock: realClock,
    log: logger("kubelet"),
  });
  const data = { name: "data", persistentVolumeClaim: { claimName: "c" } };
  const pods = [
    pod("a", [data]),
    pod("going", [data]),
    pod("b", [data]),
    pod("none", [{ name: "scratch", emptyDir: {} }]),
  ];
  const text = await metrics.text(pods);
  expect(text.match(/^kubelet.*/gm)).toEqual([
    'kubelet_volume_stats_capacity_bytes{namespace="ns",persistentvolumeclaim="c"} 100',
    'kubelet_volume_stats_available_bytes{namespace="ns",persistentvolumeclaim="c"} 70',
    'kubelet_volume_stats_used_bytes{namespace="ns",persistentvolumeclaim="c"} 30',
    'kubelet_volume_stats_inodes{namespace="ns",persistentvolumeclaim="c"} 10',
    'kubelet_volume_stats_inodes_free{namespace="ns",persistentvolumeclaim="c"} 7',
    'kubelet_volume_stats_inodes_used{namespace="ns",persistentvolumeclaim="c"} 3',
  ]);
  expect(measured).toEqual(["a", "going", "b"]);
  expect(await metrics.text([])).not.toContain("ns");
});

test("a scrape has the last values of a volume that hangs, and starts no second measurement", async () => {
  let calls = 0;
  const usage = { capacity: size(100), free: size(70), used: size(30), claim: "c" };
  const metrics = new ClaimMetrics({
    volumes: {
      usage: async () => (++calls === 1 ? new Map([["data", usage]]) : new Promise(() => {})),
    },
    clock: realClock,
    log: logger("kubelet"),
  });
  const pods = [pod("a", [{ name: "data", persistentVolumeClaim: { claimName: "c" } }])];
  const first = await metrics.text(pods);
  expect(first).toContain('persistentvolumeclaim="c"} 100');
  expect(await Promise.all([metrics.text(pods), metrics.text(pods)])).toEqual([first, first]);
  expect(calls).toBe(2);
});
