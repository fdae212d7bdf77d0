import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { logger } from "../../platform/log.ts";
import type { VolumeUsage } from "../volumes/usage.ts";
import { ClaimMetrics } from "./claim-metrics.ts";

const size = (bytes: number) => ({ bytes, inodes: bytes / 10 });
const pod = (name: string, volumes: coreV1.Volume[]): coreV1.Pod => ({
  metadata: { name, namespace: "ns" },
  spec: { containers: [], volumes },
});

test("a shared PVC is reported once, and measured once a minute (kubernetes#133890)", async () => {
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
  const metrics = new ClaimMetrics({ volumes: { usage }, log: logger("kubelet") });
  const data = { name: "data", persistentVolumeClaim: { claimName: "c" } };
  const pods = [
    pod("a", [data]),
    pod("going", [data]),
    pod("b", [data]),
    pod("none", [{ name: "scratch", emptyDir: {} }]),
  ];
  const text = await metrics.text(pods, 0);
  expect(text.match(/^kubelet.*/gm)).toEqual([
    'kubelet_volume_stats_capacity_bytes{namespace="ns",persistentvolumeclaim="c"} 100',
    'kubelet_volume_stats_available_bytes{namespace="ns",persistentvolumeclaim="c"} 70',
    'kubelet_volume_stats_used_bytes{namespace="ns",persistentvolumeclaim="c"} 30',
    'kubelet_volume_stats_inodes{namespace="ns",persistentvolumeclaim="c"} 10',
    'kubelet_volume_stats_inodes_free{namespace="ns",persistentvolumeclaim="c"} 7',
    'kubelet_volume_stats_inodes_used{namespace="ns",persistentvolumeclaim="c"} 3',
  ]);
  expect(await metrics.text([], 59_000)).toBe(text);
  expect(measured).toEqual(["a", "going", "b"]);
  expect(await metrics.text([], 60_000)).not.toContain("ns");
});

test("scrapes share a measurement that takes longer than a minute", () => {
  const metrics = new ClaimMetrics({
    volumes: { usage: () => new Promise(() => {}) },
    log: logger("kubelet"),
  });
  const pods = [pod("a", [{ name: "data", persistentVolumeClaim: { claimName: "c" } }])];
  expect(metrics.text(pods, 0)).toBe(metrics.text(pods, 600_000));
});
