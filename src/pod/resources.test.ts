import { describe, expect, test } from "bun:test";
import { containerCgroup, podCgroup, rootCgroup } from "../kubelet/model/cgroup-names.ts";
import { cpuWeight } from "../platform/linux/cgroup-limits.ts";
import { containerResources, cpuQuota, cpuShares, oomScoreAdj, podTotals } from "./resources.ts";
import { makePod } from "./testing.ts";

const GI = 2 ** 30;
const pod = (requests?: Record<string, string>, limits?: Record<string, string>) =>
  makePod({
    containers: [
      {
        name: "a",
        resources: { ...(requests ? { requests } : {}), ...(limits ? { limits } : {}) },
      },
    ],
  });

test("CPU becomes shares, quota and weight within the kernel's ranges", () => {
  expect([0, 1, 250, 1000, 1_000_000].map(cpuShares)).toEqual([2, 2, 256, 1024, 262_144]);
  expect([0, 5, 250, 2000].map((milli) => cpuQuota(milli))).toEqual([0, 1000, 25_000, 200_000]);
  expect([2, 1024, 262_144].map(cpuWeight)).toEqual([1, 39, 10_000]);
});

test("the OOM score follows the class and the share of memory", () => {
  const of = (p: ReturnType<typeof pod>) => oomScoreAdj(p, p.spec.containers[0]!, 4 * GI);
  expect(of(pod())).toBe(1000);
  expect(of(pod(undefined, { cpu: "1", memory: "1Gi" }))).toBe(-997);
  expect(of(pod({ memory: "1Gi" }))).toBe(750);
  expect(of(pod({ memory: "4Gi" }))).toBe(3);
  expect(of(pod({ cpu: "1" }))).toBe(999);
});

test("a container's resources are its limits and requests", () => {
  const p = pod({ cpu: "100m" }, { cpu: "500m", memory: "64Mi" });
  expect(containerResources(p, p.spec.containers[0]!, 4 * GI)).toMatchObject({
    cpuShares: 102n,
    cpuQuota: 50_000n,
    memoryLimitInBytes: 67_108_864n,
  });
});

test("a pod's totals are its containers and sidecars, or its largest init container", () => {
  const resources = (cpu: string) => ({ resources: { requests: { cpu }, limits: { cpu } } });
  const spec = makePod({
    initContainers: [
      { name: "big", ...resources("3") },
      { name: "side", restartPolicy: "Always", ...resources("1") },
    ],
    containers: [
      { name: "a", ...resources("1") },
      { name: "b", ...resources("500m") },
    ],
  }).spec;
  expect(podTotals(spec)).toMatchObject({
    cpuRequest: 3000,
    cpuLimit: 3000,
    memoryLimit: undefined,
  });
  expect(podTotals({ ...spec, overhead: { cpu: "250m" } }).cpuRequest).toBe(3250);
});

test("a pod has no limit where one of its containers has none, or one of zero", () => {
  const limited = (...cpus: string[]) =>
    makePod({
      containers: cpus.map((cpu, i) => ({ name: `c${i}`, resources: { limits: { cpu } } })),
    });
  expect(podTotals(limited("1", "500m").spec).cpuLimit).toBe(1500);
  expect(podTotals(limited("1", "0").spec).cpuLimit).toBeUndefined();
  expect(podTotals(limited("1").spec).memoryLimit).toBeUndefined();
});

describe("a pod with pod-level resources", () => {
  const whole = (
    resources: Record<string, Record<string, string>>,
    ...containers: Record<string, string>[]
  ) =>
    makePod({
      resources,
      containers: (containers.length ? containers : [{}]).map((requests, i) => ({
        name: `c${i}`,
        resources: { requests },
      })),
    });

  test("uses them as its totals", () => {
    const limits = { cpu: "100m", memory: "64Mi" };
    const totals = {
      cpuRequest: 100,
      cpuLimit: 100,
      memoryRequest: 64 * 2 ** 20,
      memoryLimit: 64 * 2 ** 20,
    };
    expect(podTotals(whole({ limits }, { cpu: "100m" }).spec)).toEqual(totals);
    expect(podTotals(whole({ limits: { memory: "64Mi" } }, { cpu: "1" }).spec)).toMatchObject({
      cpuRequest: 1000,
      cpuLimit: undefined,
    });
  });

  test("limits containers that have no limit of their own", () => {
    const pod = whole({ limits: { cpu: "100m", memory: "64Mi" } });
    expect(containerResources(pod, pod.spec.containers[0]!, GI)).toMatchObject({
      cpuQuota: 10_000n,
      memoryLimitInBytes: BigInt(64 * 2 ** 20),
    });
  });

  test("shares the unclaimed memory request among its containers' OOM scores", () => {
    const pod = whole({ requests: { memory: "2Gi" } }, { memory: "1Gi" }, {});
    // Of 4 GiB, the first gets its 1 GiB plus half of the remainder, and the second only that half.
    expect(pod.spec.containers.map((c) => oomScoreAdj(pod, c, 4 * GI))).toEqual([625, 875]);
  });
});

test("a sidecar is protected as well as the containers beside it", () => {
  const request = (memory: string) => ({ resources: { requests: { memory } } });
  const side = { name: "s", restartPolicy: "Always" as const };
  const pod = makePod({
    initContainers: [side],
    containers: [
      { name: "a", ...request("1Gi") },
      { name: "b", ...request("2Gi") },
    ],
  });
  expect(oomScoreAdj(pod, side, 4 * GI)).toBe(750);
});

test("a pod's cgroup is a child of its QoS cgroup", () => {
  expect(podCgroup({ cgroupRoot: "/kubun-x" }, pod())).toBe("/kubun-x/kubepods/besteffort/podu1");
  expect(podCgroup({ cgroupRoot: "/" }, pod({ cpu: "1" }))).toBe("/kubepods/burstable/podu1");
  expect(podCgroup({ cgroupRoot: "/" }, pod(undefined, { cpu: "1", memory: "1Gi" }))).toBe(
    "/kubepods/podu1",
  );
});

test("with the systemd driver a pod's cgroup is a slice", () => {
  const burstable = { ...pod({ cpu: "1" }), metadata: { uid: "1a-2b" } };
  const path = podCgroup({ cgroupRoot: "/", cgroupDriver: "systemd" }, burstable);
  expect(path).toBe("/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod1a_2b.slice");
  expect(containerCgroup(path, "id")).toBe(`${path}/cri-containerd-id.scope`);
  const roots = ["/", "/kubun-x/n2", "/my.slice/a"].map((cgroupRoot) =>
    rootCgroup({ cgroupRoot, cgroupDriver: "systemd" }),
  );
  expect(roots).toEqual(["/", "/kubun_x.slice/kubun_x-n2.slice", "/my.slice/my-a.slice"]);
});
