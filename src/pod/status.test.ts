import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { defaultGates } from "../testing/default-version.ts";
import { podResourcesStatus } from "./pod-resources-status.ts";
import type { RuntimeContainer, RuntimePod } from "./runtime-pod.ts";
import { podStatus, type StatusInput } from "./status.ts";
import {
  container,
  exited,
  statusInput as input,
  makePod,
  runtimePod,
  sandbox,
} from "./testing.ts";

const { now } = input();
const up = [sandbox()];
const two: Partial<coreV1.PodSpec> = {
  containers: [
    { name: "a", image: "img:1" },
    { name: "b", image: "img:1" },
  ],
};

function phase(
  spec: Partial<coreV1.PodSpec>,
  rt: RuntimePod,
  overrides?: Partial<StatusInput>,
): string | undefined {
  return podStatus(makePod(spec), rt, input(overrides)).phase;
}

describe("the phase", () => {
  const cases: [
    title: string,
    spec: Partial<coreV1.PodSpec>,
    rt: RuntimePod,
    expected: string,
    terminal?: boolean,
  ][] = [
    ["is Pending before a container runs", two, runtimePod([], []), "Pending"],
    ["is Pending until every container runs", two, runtimePod(up, [container("a")]), "Pending"],
    ["is Running when all run", two, runtimePod(up, [container("a"), container("b")]), "Running"],
    [
      "is Running while one runs and one has ended",
      two,
      runtimePod(up, [container("a"), exited("b", 1)]),
      "Running",
    ],
    [
      "is Running while all are to be restarted",
      two,
      runtimePod(up, [exited("a", 1), exited("b", 0)]),
      "Running",
    ],
    [
      "is Succeeded when all ended well and none restarts",
      { ...two, restartPolicy: "Never" },
      runtimePod(up, [exited("a", 0), exited("b", 0)]),
      "Succeeded",
    ],
    [
      "is Failed when one failed and none restarts",
      { ...two, restartPolicy: "Never" },
      runtimePod(up, [exited("a", 0), exited("b", 3)]),
      "Failed",
    ],
    [
      "is Running when OnFailure restarts one",
      { ...two, restartPolicy: "OnFailure" },
      runtimePod(up, [exited("a", 0), exited("b", 3)]),
      "Running",
    ],
    [
      "is Pending while an init container runs",
      { initContainers: [{ name: "i" }] },
      runtimePod(up, [container("i")]),
      "Pending",
    ],
    [
      "is Failed when an init container fails for good",
      { initContainers: [{ name: "i" }], restartPolicy: "Never" },
      runtimePod(up, [exited("i", 1)]),
      "Failed",
    ],
    [
      "is Succeeded at the end of a pod whose containers ended well",
      two,
      runtimePod([], [exited("a", 0), exited("b", 0)]),
      "Succeeded",
      true,
    ],
    ["is Failed at the end of a pod that never ran", two, runtimePod([], []), "Failed", true],
  ];
  for (const [title, spec, rt, expected, terminal] of cases)
    test(title, () => expect(phase(spec, rt, { terminal })).toBe(expected as never));

  test("never leaves Succeeded or Failed", () => {
    const pod = { ...makePod(), status: { phase: "Succeeded" as const } };
    expect(podStatus(pod, runtimePod(up, [container("a")]), input()).phase).toBe("Succeeded");
  });
});

describe("conditions", () => {
  const conditions = (status: coreV1.PodStatus) =>
    Object.fromEntries(
      (status.conditions ?? []).map((c) => [
        c.type,
        [c.status, c.reason, c.message].filter((x) => x !== undefined).join(": "),
      ]),
    );

  test("are all True for a pod that runs and is ready", () => {
    expect(conditions(podStatus(makePod(), runtimePod(up, [container("a")]), input()))).toEqual({
      PodReadyToStartContainers: "True",
      Initialized: "True",
      Ready: "True",
      ContainersReady: "True",
      PodScheduled: "True",
    });
  });

  test("name the containers that are not ready", () => {
    const got = conditions(
      podStatus(
        makePod(two),
        runtimePod(up, [container("a"), container("b")]),
        input({ ready: (id) => id === "a-0" }),
      ),
    );
    expect(got.Ready).toBe("False: ContainersNotReady: containers with unready status: [b]");
    expect(got.ContainersReady).toBe(got.Ready!);
  });

  test("name the init containers that are not done", () => {
    const got = conditions(
      podStatus(
        makePod({ initContainers: [{ name: "i" }] }),
        runtimePod(up, [container("i")]),
        input(),
      ),
    );
    expect(got.Initialized).toBe(
      "False: ContainersNotInitialized: containers with incomplete status: [i]",
    );
  });

  test("wait for readiness gates of others", () => {
    const pod = makePod({ readinessGates: [{ conditionType: "example.com/gate" }] });
    const rt = runtimePod(up, [container("a")]);
    expect(conditions(podStatus(pod, rt, input())).Ready).toBe(
      'False: ReadinessGatesNotReady: corresponding condition of pod readiness gate "example.com/gate" does not exist.',
    );
    const passed = {
      ...pod,
      status: { conditions: [{ type: "example.com/gate", status: "True" }] },
    };
    expect(conditions(podStatus(passed, rt, input())).Ready).toBe("True");
  });

  test("keep their transition times, and those of other writers", () => {
    const pod = makePod();
    const first = podStatus(pod, runtimePod(up, [container("a")]), input());
    const foreign = { type: "DisruptionTarget", status: "True" };
    const later = podStatus(
      { ...pod, status: { ...first, conditions: [...first.conditions!, foreign] } },
      runtimePod(up, [exited("a", 1)]),
      input({ now: now + 5000 }),
    );
    const time = (s: coreV1.PodStatus, type: string) =>
      s.conditions!.find((c) => c.type === type)!.lastTransitionTime;
    expect(time(later, "Initialized")).toBe("2026-01-02T00:00:00Z");
    expect(time(later, "Ready")).toBe("2026-01-02T00:00:05Z");
    expect(later.conditions).toContainEqual(foreign);
  });
});

describe("container statuses", () => {
  const first = (pod: coreV1.Pod, rt: RuntimePod, overrides?: Partial<StatusInput>) =>
    podStatus(pod, rt, input(overrides)).containerStatuses![0]!;

  test("wait as ContainerCreating, or as PodInitializing behind init containers", () => {
    expect(first(makePod(), runtimePod([], [])).state).toEqual({
      waiting: { reason: "ContainerCreating" },
    });
    expect(first(makePod({ initContainers: [{ name: "i" }] }), runtimePod([], [])).state).toEqual({
      waiting: { reason: "PodInitializing" },
    });
  });

  test("show how the last one ended and how often it was restarted", () => {
    const rt = runtimePod(up, [
      container("a", { id: "a-1", restartCount: 1 }),
      exited("a", 137, { reason: "OOMKilled" }),
    ]);
    const status = first(makePod(), rt);
    expect(status.restartCount).toBe(1);
    expect(status.lastState?.terminated).toMatchObject({
      exitCode: 137,
      reason: "OOMKilled",
      containerID: "containerd://a-0",
    });
    expect(status.state?.running?.startedAt).toBe("1970-01-01T00:00:02Z");
  });

  test("share the pod's 12 KiB limit for termination messages", () => {
    const names = ["a", "b", "c", "d"];
    const rt = runtimePod(
      up,
      names.map((name) => exited(name, 1, { message: "é".repeat(2048) })),
    );
    const { containerStatuses } = podStatus(
      makePod({ containers: names.map((name) => ({ name })), restartPolicy: "Never" }),
      rt,
      input(),
    );
    expect(containerStatuses?.map((s) => s.state?.terminated?.message)).toEqual(
      Array(4).fill("é".repeat(1536)),
    );
  });

  test("in a crash loop are waiting, with the exit as their last state", () => {
    const reasons = new Map([["a", { reason: "CrashLoopBackOff", message: "back-off 10s" }]]);
    const status = first(makePod(), runtimePod(up, [exited("a", 1)]), { reasons });
    expect(status.state).toEqual({
      waiting: { reason: "CrashLoopBackOff", message: "back-off 10s" },
    });
    expect(status.lastState?.terminated?.exitCode).toBe(1);
    expect(status.ready).toBe(false);
  });

  test("that end with their pod while they wait keep their only run as the last state from 1.36 on", () => {
    const rt = runtimePod(up, [exited("a", 1)]);
    const waiting = podStatus(
      makePod(),
      rt,
      input({ reasons: new Map([["a", { reason: "CrashLoopBackOff", message: "" }]]) }),
    );
    const { state, lastState } = first({ ...makePod(), status: waiting }, rt, { terminal: true });
    expect([state?.terminated?.exitCode, lastState]).toEqual([1, {}]);
    const newer = first({ ...makePod(), status: waiting }, rt, {
      terminal: true,
      gates: new FeatureGates({}, "1.36"),
    });
    expect([newer.state, newer.lastState]).toEqual([state, state]);
  });

  test("whose image cannot be pulled report why", () => {
    const reasons = new Map([
      ["a", { reason: "ImagePullBackOff", message: "Back-off pulling image" }],
    ]);
    expect(first(makePod(), runtimePod(up, []), { reasons }).state).toEqual({
      waiting: { reason: "ImagePullBackOff", message: "Back-off pulling image" },
    });
  });

  test("report Completed after exit code 0, and Error otherwise", () => {
    expect(first(makePod(), runtimePod(up, [exited("a", 0)])).state?.terminated?.reason).toBe(
      "Completed",
    );
    expect(first(makePod(), runtimePod(up, [exited("a", 2)])).state?.terminated?.reason).toBe(
      "Error",
    );
  });

  test("are ready only once started", () => {
    const status = first(makePod(), runtimePod(up, [container("a")]), { started: () => false });
    expect([status.started, status.ready]).toEqual([false, false]);
  });

  test("of a terminal pod do not wait for a restart", () => {
    const reasons = new Map([["a", { reason: "CrashLoopBackOff", message: "" }]]);
    expect(
      first(makePod(), runtimePod(up, [exited("a", 1)]), { reasons, terminal: true }).state
        ?.terminated?.exitCode,
    ).toBe(1);
  });

  test("outlive their container in the runtime", () => {
    const before = podStatus(
      makePod({ restartPolicy: "Never" }),
      runtimePod(up, [exited("a", 3)]),
      input(),
    );
    const after = first(
      { ...makePod({ restartPolicy: "Never" }), status: before },
      runtimePod([], []),
    );
    expect(after.state?.terminated?.exitCode).toBe(3);
  });
});

test("addresses are the sandbox's, or the node's on its network", () => {
  const own = podStatus(makePod(), runtimePod(up, [container("a")]), input());
  expect([own.podIP, own.hostIP]).toEqual(["10.0.0.2", "192.0.2.1"]);
  const host = podStatus(
    makePod({ hostNetwork: true }),
    runtimePod([sandbox({ ips: [], hostNetwork: true })], []),
    input(),
  );
  expect(host.podIPs).toEqual([{ ip: "192.0.2.1" }]);
});

test("a pod that the kubelet ends is Failed with the reason", () => {
  const status = podStatus(
    makePod(),
    runtimePod(up, [container("a")]),
    input({ termination: { reason: "DeadlineExceeded", message: "too long" } }),
  );
  expect(status).toMatchObject({
    phase: "Failed",
    reason: "DeadlineExceeded",
    message: "too long",
  });
});

test("a mount with recursiveReadOnly: IfPossible reports whether it is", () => {
  const volumeMounts = ["/yes", "/no"].map((mountPath) => ({
    name: mountPath,
    mountPath,
    readOnly: true,
    recursiveReadOnly: "IfPossible",
  }));
  const pod = makePod({ containers: [{ name: "a", volumeMounts }] });
  const { containerStatuses } = podStatus(
    pod,
    runtimePod([sandbox()], [container("a", { recursiveReadOnly: ["/yes"] })]),
    input(),
  );
  expect(containerStatuses![0]!.volumeMounts!.map((m) => m.recursiveReadOnly)).toEqual([
    "Enabled",
    "Disabled",
  ]);
});

test("a waiting container's mount is recursively read-only if the runtime supports that", () => {
  const volumeMounts = [
    { name: "v", mountPath: "/v", readOnly: true, recursiveReadOnly: "IfPossible" },
  ];
  const pod = makePod({ containers: [{ name: "a", volumeMounts }] });
  const mode = (supportsRecursiveReadOnly: boolean) =>
    podStatus(pod, runtimePod(up, []), input({ supportsRecursiveReadOnly })).containerStatuses![0]!
      .volumeMounts![0]!.recursiveReadOnly;
  expect([mode(true), mode(false)]).toEqual(["Enabled", "Disabled"]);
});

test("a running pod's resources are its cgroup's: whole pages, and no CPU for a BestEffort pod's overhead", () => {
  const running = (spec: coreV1.PodSpec) => podResourcesStatus(spec, spec, defaultGates).resources;
  expect(
    running({ containers: [{ name: "a", resources: { limits: { memory: "12345678" } } }] })?.limits,
  ).toEqual({ memory: "12056Ki" });
  expect(running({ containers: [{ name: "a" }], overhead: { cpu: "4m", memory: "8Mi" } })).toEqual({
    requests: { memory: "8Mi" },
  });
});

test("from 1.38, a pod's resources have no limit that a container lacks, and have what no cgroup records", () => {
  const resources = {
    requests: { "ephemeral-storage": "1Mi" },
    limits: { cpu: "1", "ephemeral-storage": "1Gi" },
  };
  const spec = { containers: [{ name: "a", resources }, { name: "b" }] };
  const pendingAndRunning = (gates: FeatureGates) =>
    [undefined, spec].map((actuated) => podResourcesStatus(spec, actuated, gates).resources);
  expect(pendingAndRunning(new FeatureGates({}, "1.37"))).toEqual([resources, {}]);
  const storage = { ...resources, limits: { "ephemeral-storage": "1Gi" } };
  expect(pendingAndRunning(new FeatureGates({}, "1.38"))).toEqual([storage, storage]);
});

test.each([
  ["1.36", "136Mi"],
  ["1.37", "128Mi"],
  ["1.38", "136Mi"],
] as const)(
  "in %s, a pod-level memory request with overhead is reported as %s",
  (version, memory) => {
    const spec = {
      containers: [{ name: "a" }],
      resources: { requests: { memory: "128Mi" } },
      overhead: { memory: "8Mi" },
    };
    expect(
      podResourcesStatus(spec, spec, new FeatureGates({}, version)).resources?.requests,
    ).toEqual({ memory });
  },
);

test("computing the status is idempotent for any runtime state", async () => {
  const state = fc.constantFrom("created", "running", "exited", "unknown") as fc.Arbitrary<
    "created" | "running" | "exited" | "unknown"
  >;
  const anyContainer = fc.record({
    name: fc.constantFrom("a", "b", "i"),
    state,
    exitCode: fc.constantFrom(0, 1),
    restartCount: fc.nat(3),
  });
  await fc.assert(
    fc.property(
      fc.array(anyContainer, { maxLength: 5 }),
      fc.boolean(),
      fc.constantFrom("Always", "OnFailure", "Never") as fc.Arbitrary<coreV1.RestartPolicy>,
      (containers, ready, restartPolicy) => {
        const rt = runtimePod(
          [sandbox({ ready })],
          containers.map((c, i) =>
            container(c.name, {
              ...c,
              id: `${c.name}-${i}`,
              finishedAt: c.state === "exited" ? 3000 : 0,
            }),
          ),
        );
        const pod = makePod({ ...two, initContainers: [{ name: "i" }], restartPolicy });
        const once = podStatus(pod, rt, input());
        const twice = podStatus({ ...pod, status: once }, rt, input({ now: now + 60_000 }));
        expect(twice).toEqual(once);
      },
    ),
  );
});

test("a restart is counted when the new container has started, and not when it is created", () => {
  const told = (state: "created" | "running") => {
    const rt = runtimePod(up, [
      { ...container("a"), id: "next", restartCount: 1, state },
      exited("a", 1),
    ]);
    const [status] = podStatus(makePod(two), rt, input()).containerStatuses!;
    return [
      status!.restartCount,
      Object.keys(status!.state!),
      status!.lastState?.terminated?.exitCode,
    ];
  };
  expect(told("created")).toEqual([0, ["waiting"], 1]);
  expect(told("running")).toEqual([1, ["running"], 1]);
});

describe("the last status of a pod", () => {
  const reasons = (list: coreV1.ContainerStatus[] | undefined) =>
    list?.map(({ state }) => (state?.terminated ?? state?.waiting)?.reason);

  test("containers that never ran count as terminated, unless an init container kept them waiting", () => {
    const last = (spec: Partial<coreV1.PodSpec>) =>
      podStatus(makePod(spec), runtimePod([], []), input({ terminal: true }));
    expect(last({}).containerStatuses).toMatchObject([
      { state: { terminated: { reason: "ContainerStatusUnknown", exitCode: 137 } } },
    ]);
    const status = last({ initContainers: ["i", "j"].map((name) => ({ name, image: "img:1" })) });
    expect(reasons(status.initContainerStatuses)).toEqual([
      "ContainerStatusUnknown",
      "PodInitializing",
    ]);
    expect(reasons(status.containerStatuses)).toEqual(["PodInitializing"]);
  });

  test("a rejected pod has no conditions and no addresses", () => {
    const status = podStatus(
      makePod(),
      runtimePod([], []),
      input({ termination: { reason: "OutOfcpu", message: "why", rejected: true } }),
    );
    expect(status).toEqual({
      phase: "Failed",
      reason: "OutOfcpu",
      message: "why",
      conditions: [],
      qosClass: "BestEffort",
      startTime: "2026-01-02T00:00:00Z",
    });
  });
});

test("a pod that has ended keeps its status when its containers are removed", () => {
  const pod = makePod({ restartPolicy: "Never" });
  const user = { uid: 1000, gid: 0, supplementalGroups: [] };
  const status = podStatus(
    pod,
    runtimePod([sandbox({ ready: false })], [exited("a", 0, { user })]),
    input({ terminal: true }),
  );
  expect(podStatus({ ...pod, status }, runtimePod([], []), input({ terminal: true }))).toEqual(
    status,
  );
});

test("a recursive read-only mount with a relative path is reported as enabled", () => {
  const pod = makePod({
    containers: [
      {
        name: "a",
        image: "img:1",
        volumeMounts: [{ name: "v", mountPath: "data/", readOnly: true }],
      },
    ],
  });
  const status = podStatus(
    pod,
    runtimePod(up, [container("a", { recursiveReadOnly: ["/data"] })]),
    input(),
  );
  expect(status.containerStatuses?.[0]?.volumeMounts?.[0]?.recursiveReadOnly).toBe("Enabled");
});

test("a pod whose sidecars had started stays initialized, and its containers that never ran end with it", () => {
  const status = { conditions: [{ type: "Initialized", status: "True" }] };
  const pod = {
    ...makePod({ initContainers: [{ name: "side", restartPolicy: "Always" }] }),
    status,
  };
  const last = podStatus(
    pod,
    runtimePod(up, [exited("side", 143)]),
    input({ terminal: true, gates: new FeatureGates({}, "1.36") }),
  );
  expect(last.conditions?.find(({ type }) => type === "Initialized")?.status).toBe("True");
  expect(last.containerStatuses?.[0]?.state?.terminated?.reason).toBe("ContainerStatusUnknown");
});

test.each([
  [true, { terminated: { reason: "ContainerStatusUnknown" } }],
  [false, { waiting: { reason: "PodInitializing" } }],
])(
  "in 1.35, containers that never ran end with a deleted pod only if its last sidecar had started: %p",
  (started, state) => {
    const pod = makePod({ initContainers: [{ name: "side", restartPolicy: "Always" }] });
    const statusAtDeletion = {
      initContainerStatuses: [
        { name: "side", image: "", imageID: "", ready: started, restartCount: 0, started },
      ],
    };
    const last = podStatus(
      pod,
      runtimePod(up, [exited("side", 143)]),
      input({ terminal: true, gates: new FeatureGates({}, "1.35"), statusAtDeletion }),
    );
    expect(last.containerStatuses?.[0]?.state).toMatchObject(state);
  },
);

test("in 1.35, an init container that runs when its pod is deleted has not initialized it", () => {
  const pod = makePod({ initContainers: [{ name: "i" }] });
  const statusAtDeletion = podStatus(pod, runtimePod(up, [container("i")]), input());
  const last = podStatus(
    { ...pod, status: statusAtDeletion },
    runtimePod(up, [exited("i", 143)]),
    input({ terminal: true, gates: new FeatureGates({}, "1.35"), statusAtDeletion }),
  );
  expect(last.containerStatuses?.[0]?.state).toEqual({ waiting: { reason: "PodInitializing" } });
});

test("a pod keeps its start time, and the QoS class that it was created with", () => {
  const status = { startTime: "2025-01-01T00:00:00Z", qosClass: "Burstable" } as const;
  expect(podStatus({ ...makePod(), status }, runtimePod(up, []), input())).toMatchObject(status);
});

test("empty lists and unknown addresses are left out of the status", () => {
  const status = podStatus(makePod(), runtimePod([], []), input({ hostIPs: [] }));
  expect(Object.keys(JSON.parse(JSON.stringify(status))).sort()).toEqual([
    "conditions",
    "containerStatuses",
    "phase",
    "qosClass",
    "startTime",
  ]);
});

test("an ephemeral container has a status of its own", () => {
  const pod = makePod({ ephemeralContainers: [{ name: "debug" }] });
  const status = podStatus(pod, runtimePod(up, [container("a"), container("debug")]), input());
  expect(status.ephemeralContainerStatuses).toMatchObject([
    { name: "debug", state: { running: {} } },
  ]);
});

test("from 1.36, a pod reports its cgroup's resources while it runs, and the allocated ones before", () => {
  const limited = (memory: string) =>
    makePod({ containers: [{ name: "a", resources: { limits: { memory } } }] });
  const limits = (version: "1.35" | "1.36", containers: RuntimeContainer[]) =>
    podStatus(
      limited("2Gi"),
      runtimePod(up, containers),
      input({ gates: new FeatureGates({}, version), podResources: limited("1Gi").spec }),
    ).resources?.limits;
  expect(limits("1.36", [container("a")])).toEqual({ memory: "1Gi" });
  expect(limits("1.36", [])).toEqual({ memory: "2Gi" });
  expect(limits("1.35", [container("a")])).toBeUndefined();
});

describe("a pod whose sandbox has stopped", () => {
  const withStatus = (pod: coreV1.Pod) => ({
    ...pod,
    status: podStatus(pod, runtimePod(up, [container("a")]), input()),
  });
  const stopped = runtimePod([sandbox({ ready: false })], [exited("a", 0)]);
  const deleted = makePod({}, { deletionTimestamp: "2026-01-02T00:00:00Z" });

  test("has no address after a reboot until the next is ready, because another pod may get it", () => {
    const status = podStatus(withStatus(makePod()), stopped, input());
    expect([status.podIP, status.podIPs]).toEqual([undefined, undefined]);
  });

  test.each<[string, coreV1.Pod, Partial<StatusInput>]>([
    ["has completed", makePod({ restartPolicy: "Never" }), {}],
    ["is deleted", deleted, {}],
    ["is being stopped", makePod(), { terminating: true }],
  ])("keeps its address if it %s", (_, pod, overrides) => {
    expect(podStatus(withStatus(pod), stopped, input(overrides)).podIP).toBe("10.0.0.2");
  });

  test("keeps its address if it is deleted and the network is torn down first", () => {
    const rt = runtimePod([sandbox({ ips: [] })], [exited("a", 0)]);
    expect(podStatus(withStatus(deleted), rt, input()).podIP).toBe("10.0.0.2");
  });
});

describe("the status of a failed pod is still updated", () => {
  const pod = makePod({ ...two, restartPolicy: "Never" });
  const after = (before: RuntimePod, rt: RuntimePod) => {
    const status = { ...podStatus(pod, before, input()), phase: "Failed" as const };
    return podStatus({ ...pod, status }, rt, input({ terminal: true }));
  };
  const exitCodes = ({ containerStatuses }: coreV1.PodStatus) =>
    containerStatuses?.map((s) => s.state?.terminated?.exitCode);
  const creating = runtimePod(up, [exited("a", 1)]);

  test("if it shows a running container that the runtime has lost", () => {
    const before = runtimePod(up, [exited("a", 1), container("b")]);
    expect(exitCodes(after(before, runtimePod([], [])))).toEqual([1, 137]);
  });

  test("while the runtime has its containers", () => {
    const rt = runtimePod([], [exited("a", 1), exited("b", 2)]);
    expect(exitCodes(after(creating, rt))).toEqual([1, 2]);
  });

  test("while the runtime has its sandbox", () => {
    const { conditions } = after(creating, runtimePod([sandbox({ ready: false })], []));
    expect(conditions?.find((c) => c.type === "PodReadyToStartContainers")?.status).toBe("False");
  });
});

test("a pod whose containers were removed after it ended keeps the address that its node had", () => {
  const pod = makePod({ restartPolicy: "Never" });
  const status = podStatus(pod, runtimePod(up, [exited("a", 0)]), input({ terminal: true }));
  const moved = input({ terminal: true, hostIPs: ["192.0.2.9"] });
  expect(podStatus({ ...pod, status }, runtimePod([], []), moved).hostIP).toBe("192.0.2.1");
});

test("a pod that has no sandbox yet fails when it is deleted", () => {
  const nothing = runtimePod([], []);
  const status = podStatus(makePod(), nothing, input());
  expect(podStatus({ ...makePod(), status }, nothing, input({ terminal: true })).phase).toBe(
    "Failed",
  );
});
