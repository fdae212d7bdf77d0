import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { PodActions } from "../../pod/actions.ts";
import type { RuntimeContainer, RuntimePod } from "../../pod/runtime-pod.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { ResizeActuator } from "./resizes.ts";

const cpu = (limit: string): coreV1.ResourceRequirements => ({
  limits: { cpu: limit },
  requests: { cpu: limit },
});
const running = (name: string, resources?: coreV1.ResourceRequirements) => ({
  id: `id-${name}`,
  name,
  state: "running",
  resources,
});
const runtime = (...containers: object[]) =>
  ({ uid: "u", sandboxes: [], containers }) as unknown as RuntimePod;
const pod = (...containers: coreV1.Container[]): coreV1.Pod => ({
  metadata: { name: "p", uid: "u" },
  spec: { containers },
});

function node() {
  const done: string[] = [];
  const ctx = {
    cri: {
      runtime: {
        updateContainerResources: async ({
          containerId,
          linux,
        }: {
          containerId: string;
          linux: { cpuQuota: bigint };
        }) => void done.push(`${containerId} ${linux.cpuQuota}`),
      },
    },
    cgroups: { resize: (_: unknown, which: string) => void done.push(`pod ${which}`) },
    node: {
      gates: defaultGates,
      memory: 2 ** 30,
      swap: 0,
      hugePages: {},
      hasCgroupFile: () => false,
      hasController: () => true,
    },
    events: { event() {} },
  };
  return { done, ctx: ctx as unknown as Parameters<ResizeActuator["actuate"]>[0] };
}

test("a running container is resized once, between the updates of the pod's cgroup", async () => {
  const resizes = new ResizeActuator();
  const { done, ctx } = node();
  const rt = runtime(running("a", cpu("100m")), running("b", cpu("100m")));
  const wanted = pod({ name: "a", resources: cpu("200m") }, { name: "b", resources: cpu("100m") });
  expect(resizes.resourcesOf(rt.containers[0]!)).toEqual(cpu("100m"));
  expect(resizes.isResizeInProgress(wanted, rt)).toBe(true);
  expect(await resizes.actuate(ctx, wanted, rt)).toBe(true);
  expect(resizes.isResizeInProgress(wanted, rt)).toBe(false);
  expect(done).toEqual(["pod more", "id-a 20000", "pod all"]);
  expect(resizes.resourcesOf(rt.containers[0]!)).toEqual(cpu("200m"));
  expect(await resizes.actuate(ctx, wanted, rt)).toBe(false);
});

test("the pod's cgroup is resized before a container restarts with more resources", async () => {
  const resizes = new ResizeActuator();
  const { done, ctx } = node();
  await resizes.actuate(
    ctx,
    pod({ name: "a", resources: cpu("100m") }),
    runtime(running("a", cpu("100m"))),
  );
  expect(done).toEqual([]);
  const more = pod({ name: "a", resources: cpu("200m") });
  await resizes.actuate(ctx, more, runtime());
  expect(done).toEqual(["pod more", "pod all"]);
  await resizes.actuate(ctx, more, runtime(running("a", cpu("200m"))));
  expect(done).toHaveLength(2);
});

test("a container without recorded resources is assumed to match the spec", async () => {
  const resizes = new ResizeActuator();
  const { done, ctx } = node();
  const rt = runtime(running("a"));
  expect(await resizes.actuate(ctx, pod({ name: "a", resources: cpu("100m") }), rt)).toBe(false);
  expect(await resizes.actuate(ctx, pod({ name: "a", resources: cpu("300m") }), rt)).toBe(true);
  expect(done).toContain("id-a 30000");
});

test("RestartContainer restarts a container only for the named resource", () => {
  const resizePolicy: coreV1.ContainerResizePolicy[] = [
    { resourceName: "cpu", restartPolicy: "RestartContainer" },
  ];
  const restarts = (resources: coreV1.ResourceRequirements) => {
    const actions = {
      killPod: false,
      containersToKill: [],
      containers: [],
      initContainers: [],
    } as unknown as PodActions;
    new ResizeActuator().addRestarts(
      actions,
      pod({ name: "a", resizePolicy, resources }),
      runtime(running("a", cpu("100m"))),
    );
    return [
      actions.containersToKill.map((k) => (k.container as RuntimeContainer).name),
      actions.containers.map((c) => c.name),
    ];
  };
  expect(restarts(cpu("200m"))).toEqual([["a"], ["a"]]);
  expect(restarts({ ...cpu("100m"), limits: { cpu: "100m", memory: "1Gi" } })).toEqual([[], []]);
});

test("a resize that restarts a container is in progress until the next one exists", () => {
  const resizes = new ResizeActuator();
  const wanted = pod({
    name: "a",
    resources: cpu("200m"),
    resizePolicy: [{ resourceName: "cpu", restartPolicy: "RestartContainer" }],
  });
  const old = running("a", cpu("100m"));
  resizes.addRestarts(
    { containersToKill: [], containers: [], initContainers: [] } as unknown as PodActions,
    wanted,
    runtime(old),
  );
  expect(resizes.isResizeInProgress(wanted, runtime({ ...old, state: "exited" }))).toBe(true);
  expect(
    resizes.isResizeInProgress(wanted, runtime({ ...running("a", cpu("200m")), id: "next" })),
  ).toBe(false);
});

test("a pod-level limit is applied to the containers that have none of their own, and to a running init container", async () => {
  const resizes = new ResizeActuator();
  const { done, ctx } = node();
  const limited = (limit: string, init = "100m"): coreV1.Pod => ({
    metadata: { name: "p", uid: "u" },
    spec: {
      resources: cpu(limit),
      initContainers: [{ name: "init", resources: cpu(init) }],
      containers: [{ name: "a" }, { name: "b", resources: cpu("100m") }],
    },
  });
  const rt = runtime(running("init", cpu("100m")), running("a", {}), running("b", cpu("100m")));
  expect(await resizes.actuate(ctx, limited("1"), rt)).toBe(false);
  expect(resizes.isResizeInProgress(limited("2"), rt)).toBe(true);
  await resizes.actuate(ctx, limited("2", "300m"), rt);
  expect(done).toEqual(["pod more", "id-init 30000", "id-a 200000", "pod all"]);
  expect(resizes.isResizeInProgress(limited("2", "300m"), rt)).toBe(false);
});

test("volumes shrink before the cgroups change and grow after, and one that cannot shrink stops the resize", async () => {
  const { done, ctx } = node();
  let due = [
    { name: "up", from: 1, to: 2 },
    { name: "down", from: 2, to: 1 },
  ];
  let isFull = true;
  const resizes = new ResizeActuator({
    pendingResizes: () => due,
    resize(_, { name }) {
      if (isFull) throw new Error("too full");
      done.push(name);
      due = due.filter((v) => v.name !== name);
    },
  });
  const [wanted, rt] = [
    pod({ name: "a", resources: cpu("200m") }),
    runtime(running("a", cpu("100m"))),
  ];
  await resizes.actuate(ctx, wanted, rt);
  expect([resizes.failure, done]).toEqual(["too full", []]);
  isFull = false;
  await resizes.actuate(ctx, wanted, rt);
  expect(done).toEqual(["down", "pod more", "id-a 20000", "pod all", "up"]);
  expect(resizes.isResizeInProgress(wanted, rt)).toBe(false);
  due = [{ name: "up", from: 2, to: 3 }];
  expect(resizes.isResizeInProgress(wanted, rt)).toBe(true);
});
