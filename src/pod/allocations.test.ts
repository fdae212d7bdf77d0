import { describe, expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { resizeEvaluatedCondition } from "../api/rules/deferred-resize.ts";
import { defaultGates } from "../testing/default-version.ts";
import type { AdmissionContext } from "./admission.ts";
import { Allocations, resizeMessage } from "./allocations.ts";
import { SysctlAllowlist } from "./sysctls.ts";
import { makePod } from "./testing.ts";

const place: AdmissionContext = {
  allocatable: { pods: 10, cpu: "2", memory: "1Gi", "ephemeral-storage": "10Gi" },
  node: { metadata: { name: "n1" }, spec: {} },
  sysctls: new SysctlAllowlist([], defaultGates),
  apparmor: false,
  pressureConditions: () => [],
};
const podRequesting = (cpu: string, status?: coreV1.PodStatus): coreV1.Pod => ({
  ...makePod({ containers: [{ name: "a", image: "i", resources: { requests: { cpu } } }] }),
  ...(status ? { status } : {}),
});
const given = (pod: coreV1.Pod) => pod.spec.containers[0]!.resources?.requests?.cpu;

describe("a pod that is resized to more resources", () => {
  const cases: [
    title: string,
    cpu: string,
    others: coreV1.Pod[],
    has: string,
    pending?: { reason: string; message: string },
  ][] = [
    ["gets it where the node has room", "1500m", [podRequesting("500m")], "1500m"],
    [
      "keeps what it has while others have the rest",
      "1500m",
      [podRequesting("600m")],
      "1",
      {
        reason: "Deferred",
        message:
          "Node didn't have enough resource: cpu, requested: 1500, used: 600, capacity: 2000",
      },
    ],
    [
      "keeps it for good where the node is too small",
      "3",
      [],
      "1",
      {
        reason: "Infeasible",
        message: "Node didn't have enough capacity: cpu, requested: 3000, capacity: 2000",
      },
    ],
  ];
  for (const [title, cpu, others, has, pending] of cases)
    test(title, () => {
      const allocations = new Allocations();
      allocations.add(podRequesting("1"));
      const settled = allocations.allocate(podRequesting(cpu), others, place);
      expect([given(settled.pod), settled.pending as unknown]).toEqual([has, pending]);
    });

  test("gets them once the other pods are gone", () => {
    const allocations = new Allocations();
    allocations.add(podRequesting("1"));
    expect(
      allocations.allocate(podRequesting("2"), [podRequesting("1")], place).pending?.reason,
    ).toBe("Deferred");
    expect(allocations.allocate(podRequesting("2"), [], place)).toEqual({
      pod: podRequesting("2"),
      resized: true,
    });
    expect(allocations.allocate(podRequesting("2"), [podRequesting("1")], place)).toEqual({
      pod: podRequesting("2"),
    });
  });

  test("has its allocation restored from its status after a kubelet restart", () => {
    const conditions = [
      { type: "PodResizePending", status: "True", reason: "Deferred", message: "full" } as const,
    ];
    const resources = { requests: { cpu: "1" } };
    const containerStatuses = [
      { name: "a", ready: true, restartCount: 0, image: "i", imageID: "", resources },
    ];
    const taken = new Allocations().add(podRequesting("2", { conditions, containerStatuses }));
    expect([given(taken.pod), taken.pending]).toEqual([
      "1",
      { reason: "Deferred", message: "full" },
    ]);
  });
});

test("resize events format resources as upstream does", () => {
  const pod = podRequesting("1");
  pod.metadata.generation = 2;
  expect(resizeMessage("Deferred", pod, "full", defaultGates)).toBe(
    'Pod resize Deferred: {"containers":[{"name":"a","resources":{"requests":{"cpu":"1"}}}],"generation":2,"error":"full"}',
  );
});

test("pending resizes are ordered by growth, priority, QoS class and age", () => {
  const allocations = new Allocations();
  const waits = (uid: string, cpu: string, { priority = 0, limited = false } = {}) => {
    const sized = (cpu: string) => {
      const requests = { cpu, memory: "1Mi" };
      const resources = limited ? { requests, limits: requests } : { requests };
      return {
        ...makePod({ priority, containers: [{ name: "a", image: "i", resources }] }),
        metadata: { uid },
      };
    };
    allocations.add(sized("1"));
    return sized(cpu);
  };
  const waiting = [
    waits("early", "2"),
    waits("guaranteed", "2", { limited: true }),
    waits("important", "2", { priority: 9 }),
    waits("late", "2"),
    waits("smaller", "500m"),
  ];
  const order = (preempts: boolean) =>
    allocations.sortPendingResizes(waiting, preempts).map((pod) => pod.metadata.uid);
  waiting[1]!.spec.preemptionPolicy = "Never";
  expect(order(false)).toEqual(["smaller", "important", "guaranteed", "early", "late"]);
  expect(order(true)).toEqual(["smaller", "important", "early", "late", "guaranteed"]);
});

test("the scheduler is asked again once for each shortage that it did not see", () => {
  const allocations = new Allocations();
  allocations.add(podRequesting("1"));
  const pod = podRequesting("2", { conditions: [resizeEvaluatedCondition] });
  const beside = (cpu: string) => allocations.allocate(pod, [podRequesting(cpu)], place).pending!;
  expect(allocations.shouldRequestReevaluation(podRequesting("2"), beside("1"))).toBe(false);
  expect(
    ["1", "1", "500m", "500m"].map((cpu) =>
      allocations.shouldRequestReevaluation(pod, beside(cpu)),
    ),
  ).toEqual([true, false, true, false]);
  allocations.clearReevaluationRequests();
  expect(allocations.shouldRequestReevaluation(pod, beside("500m"))).toBe(true);
});

test("a container with swap gets other memory only by a restart", () => {
  const pod = (memory: string, restartPolicy: "NotRequired" | "RestartContainer") =>
    makePod({
      containers: [
        {
          name: "a",
          resources: { requests: { memory } },
          resizePolicy: [{ resourceName: "memory", restartPolicy }],
        },
      ],
    });
  const pending = (policy: "NotRequired" | "RestartContainer") => {
    const allocations = new Allocations();
    allocations.add(pod("1Mi", policy));
    return allocations.allocate(pod("2Mi", policy), [], { ...place, usesSwap: () => true }).pending;
  };
  expect(pending("NotRequired")).toEqual({
    reason: "Infeasible",
    message: "In-place resize of containers with swap is not supported.",
  });
  expect(pending("RestartContainer")).toBeUndefined();
});

describe("a new sizeLimit of a memory-backed volume", () => {
  const first = podRequesting("1");
  const sized = (sizeLimit: string, cpu = "1"): coreV1.Pod => ({
    ...first,
    spec: {
      ...podRequesting(cpu).spec,
      volumes: [{ name: "v", emptyDir: { medium: "Memory", sizeLimit } }],
    },
  });
  const limit = (pod: coreV1.Pod) => pod.spec.volumes![0]!.emptyDir!.sizeLimit;
  function settle(next: coreV1.Pod, more: Partial<AdmissionContext> = {}) {
    const allocations = new Allocations();
    allocations.add(sized("1Mi"));
    const { pod, pending, resized } = allocations.allocate(next, [podRequesting("600m")], {
      ...place,
      ...more,
    });
    return [limit(pod), resized ?? pending?.reason, pending?.message];
  }

  test("is granted", () => expect(settle(sized("2Mi"))).toEqual(["2Mi", true, undefined]));

  test("waits with the rest of its resize", () =>
    expect(settle(sized("2Mi", "1500m")).slice(0, 2)).toEqual(["1Mi", "Deferred"]));

  test("is infeasible on cgroup v1", () =>
    expect(
      settle(sized("2Mi"), { volumeResizeUnsupportedReason: "is not supported on cgroups v1" }),
    ).toEqual([
      "1Mi",
      "Infeasible",
      "Memory-backed emptyDir volume resize is not supported on cgroups v1",
    ]));

  test("still waits after a restart of the kubelet", () => {
    const status = {
      conditions: [{ type: "PodResizePending", status: "True", reason: "Deferred" }],
    };
    const { pod, pending } = new Allocations().add(
      { ...sized("2Mi"), status },
      { pendingResizes: () => [{ name: "v", from: 4096, to: 2 ** 21 }] },
    );
    expect([limit(pod), pending?.reason]).toEqual(["4096", "Deferred"]);
  });

  test("is in events from 1.38 on", () => {
    const volumes = '"volumes":[{"name":"v","emptyDir":{"medium":"Memory","sizeLimit":"2Mi"}}]';
    expect(
      resizeMessage("started", sized("2Mi"), undefined, new FeatureGates({}, "1.38")),
    ).toContain(volumes);
    expect(resizeMessage("started", sized("2Mi"), undefined, defaultGates)).not.toContain(
      "volumes",
    );
  });
});
