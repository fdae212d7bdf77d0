// test/e2e/console/console-applications.test.ts has the usual faults, on a real cluster.
import { expect, test } from "bun:test";
import type * as core from "../../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import { groupKindOf } from "../../../../api/rules/references/objects.ts";
import { diagnose } from "./diagnose.ts";
import { causesOf } from "./diagram.ts";
import type { Snapshot } from "./snapshot.ts";
import { applicationsOf } from "./split.ts";

const at = (seconds: number): string => new Date(seconds * 1000).toISOString();

const object = (
  apiVersion: string,
  kind: string,
  name: string,
  fields: object,
  metadata = {},
): KubeObject => ({
  apiVersion,
  kind,
  metadata: {
    name,
    namespace: "shop",
    uid: `${kind} ${name}`,
    creationTimestamp: at(0),
    ...metadata,
  },
  ...fields,
});
const ownedBy = (apiVersion: string, kind: string, name: string) => ({
  ownerReferences: [{ apiVersion, kind, name, uid: `${kind} ${name}`, controller: true }],
});
const podSpec = (container = {}, more = {}) => ({
  containers: [{ name: "c", ...container }],
  ...more,
});

const running = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
const waiting = (reason: string) => ({
  phase: "Pending",
  containerStatuses: [{ name: "c", state: { waiting: { reason } } }],
});
const needsSecret = podSpec({ envFrom: [{ secretRef: { name: "db" } }] });

function app(name: string, spec = podSpec(), status: object = running, replicas = 2): KubeObject[] {
  const labels = { app: name, "pod-template-hash": "1" };
  return [
    object("apps/v1", "Deployment", name, {
      spec: { replicas, template: { metadata: { labels }, spec } },
      status: { readyReplicas: status === running ? replicas : 0 },
    }),
    object("v1", "Service", name, {
      spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 80 }] },
    }),
    ...Array.from({ length: replicas }, (_, i) =>
      object(
        "v1",
        "Pod",
        `${name}-${i}`,
        { spec, status },
        { labels, ...ownedBy("apps/v1", "ReplicaSet", `${name}-1`) },
      ),
    ),
  ];
}

function snapshotOf(all: KubeObject[], forbidden = ""): Snapshot {
  const objects = new Map<string, KubeObject[]>([
    ["/Secret", []],
    ["/Pod", []],
    ...Map.groupBy(all, groupKindOf),
  ]);
  objects.delete(forbidden);
  return { namespace: "shop", objects, events: [], blockedPorts: [], now: 1_000_000 };
}

const messagesOf = (snapshot: Snapshot): string[] =>
  causesOf(diagnose(snapshot)).map(({ message }) => message);

test("a Secret that two workloads lack is one cause, and does not join their applications", () => {
  const stuck = waiting("CreateContainerConfigError");
  const snapshot = snapshotOf([...app("a", needsSecret, stuck), ...app("b", needsSecret, stuck)]);
  expect(messagesOf(snapshot)).toEqual(["Secret db does not exist"]);
  expect(
    applicationsOf(diagnose(snapshot)).map(({ boxes }) =>
      boxes.map(({ ref, pods }) => pods?.length ?? ref.kind),
    ),
  ).toEqual(Array(2).fill(["Service", "Deployment", 2, "Secret"]));
});

test("a missing Secret does not hide a second cause", () => {
  expect(messagesOf(snapshotOf(app("a", needsSecret, waiting("ImagePullBackOff"))))).toEqual([
    "Container c cannot start (ImagePullBackOff)",
    "Secret db does not exist",
  ]);
});

test.each(["/Secret", "/Pod", "apps/Deployment"])(
  "%s is unknown if it cannot be listed",
  (kind) => {
    const snapshot = snapshotOf([...app("a", needsSecret), object("v1", "Secret", "db", {})], kind);
    expect(messagesOf(snapshot)).toEqual([]);
    expect([...diagnose(snapshot).boxes.values()].flatMap(({ absence }) => absence ?? [])).toEqual([
      "unknown",
    ]);
  },
);

test.each<[string, KubeObject[]]>([
  [
    "an optional Secret",
    app("a", podSpec({ envFrom: [{ secretRef: { name: "db", optional: true } }] })),
  ],
  ["an unneeded image pull Secret", app("a", podSpec({}, { imagePullSecrets: [{ name: "db" }] }))],
  [
    "a port that only the arguments have",
    app("a", podSpec({ args: ["--port=80"], ports: [{ containerPort: 9 }] })),
  ],
  [
    "the deleted Secret of a completed Job",
    [
      object("batch/v1", "Job", "j", {
        spec: { template: { spec: needsSecret } },
        status: { conditions: [{ type: "Complete", status: "True" }] },
      }),
      object(
        "v1",
        "Pod",
        "j-0",
        { spec: needsSecret, status: { phase: "Failed" } },
        ownedBy("batch/v1", "Job", "j"),
      ),
    ],
  ],
  [
    "a pod that has just been created",
    [
      object(
        "v1",
        "Pod",
        "p",
        { spec: podSpec(), status: waiting("ContainerCreating") },
        { creationTimestamp: at(999) },
      ),
    ],
  ],
])("%s gets no mark", (_, objects) => {
  expect(messagesOf(snapshotOf(objects))).toEqual([]);
});

/** The snapshots' time is 1000. */
const podStatus = (container: object, conditions: Record<string, [string, number]> = {}) => ({
  phase: "Running",
  conditions: Object.entries(conditions).map(([type, [status, seconds]]) => ({
    type,
    status,
    lastTransitionTime: at(seconds),
  })),
  containerStatuses: [{ name: "c", restartCount: 0, ...container }],
});
const runningSince = (seconds: number) => ({ state: { running: { startedAt: at(seconds) } } });
const killed = { terminated: { exitCode: 137, reason: "Error", finishedAt: at(980) } };
const restarted = { ...runningSince(990), ready: true, restartCount: 1, lastState: killed };
const probed = podSpec({ readinessProbe: { periodSeconds: 1 } });

test.each<[string, object, object, string[]]>([
  ["does not listen yet", probed, podStatus(runningSince(995)), []],
  ["is not ready in time", probed, podStatus(runningSince(900)), ["bad"]],
  [
    "is within its startupProbe",
    podSpec({ startupProbe: { periodSeconds: 10, failureThreshold: 30 } }),
    podStatus(runningSince(900)),
    [],
  ],
  [
    "was ready for a moment",
    probed,
    podStatus(runningSince(990), { ContainersReady: ["False", 998] }),
    ["bad"],
  ],
  [
    "has stopped with its node",
    probed,
    podStatus({ state: killed }, { PodReadyToStartContainers: ["False", 990] }),
    [],
  ],
  [
    "does not get a sandbox again",
    probed,
    podStatus({ state: killed }, { PodReadyToStartContainers: ["False", 900] }),
    ["bad"],
  ],
  [
    "was restarted with its node",
    probed,
    podStatus(restarted, { PodReadyToStartContainers: ["True", 989], Ready: ["True", 991] }),
    [],
  ],
  [
    "was killed by itself",
    probed,
    podStatus(restarted, { PodReadyToStartContainers: ["True", 1], Ready: ["True", 991] }),
    ["busy"],
  ],
])("a container that %s", (_, spec, status, tones) => {
  const objects = app("a", spec as typeof probed, status);
  const events = [
    { involvedObject: { uid: "Pod a-0" }, reason: "Unhealthy", message: "Readiness probe failed" },
  ] as core.Event[];
  const causes = causesOf(diagnose({ ...snapshotOf(objects), events }));
  expect<string[]>(causes.map(({ tone }) => tone)).toEqual(tones);
});

test("a fault is only a warning while another pod serves", () => {
  const failing = app("a", podSpec(), waiting("ImagePullBackOff"), 1);
  const tonesOf = (objects: KubeObject[]) =>
    causesOf(diagnose(snapshotOf(objects))).map(({ tone }) => tone);
  expect(tonesOf(failing)).toEqual(["bad"]);
  expect(tonesOf([...failing, app("a").at(-1)!])).toEqual(["busy"]);
});

test("a Deployment without pods is starting, until that takes too long", () => {
  const [deployment, service] = app("a", podSpec(), {}) as [KubeObject, KubeObject];
  expect(messagesOf(snapshotOf([deployment, service]))).toEqual(["Deployment a: 0/2 ready"]);
  deployment.metadata.creationTimestamp = at(999);
  const diagram = diagnose(snapshotOf([deployment, service]));
  expect(causesOf(diagram)).toEqual([]);
  expect([...diagram.boxes.values()][0]!.health?.label).toBe("Starting");
});

const ingress = object(
  "networking.k8s.io/v1",
  "Ingress",
  "a",
  {
    spec: { defaultBackend: { service: { name: "a", port: { number: 80 } } } },
    status: { loadBalancer: { ingress: [{}] } },
  },
  { managedFields: [{ manager: "kubun-gateway", subresource: "status" }] },
);
const eventOf = (uid: string, reason: string, message: string, seconds = 990) =>
  ({ involvedObject: { uid }, reason, message, lastTimestamp: at(seconds) }) as core.Event;
const sliceOf = (fields: object, changedAt = 0) =>
  object("discovery.k8s.io/v1", "EndpointSlice", "a", fields, {
    labels: { "kubernetes.io/service-name": "a" },
    managedFields: [{ time: at(changedAt) }],
  });

test.each([
  ["no request", undefined, []],
  ["a request before it", 800, []],
  ["a request since", 990, ["Service a has no ready endpoints: Deployment a has no replicas"]],
])("scaling to zero is a fault only if the proxy has missed the pods: %s", (_, time, messages) => {
  const failure = "Failed to reach Service shop/a: no ready endpoints";
  const events = time ? [eventOf("Ingress a", "BackendUnreachable", failure, time)] : [];
  const snapshot = snapshotOf([...app("a", podSpec(), running, 0), ingress, sliceOf({}, 900)]);
  expect(messagesOf({ ...snapshot, events })).toEqual(messages);
});

test("a node port without pods is a fault, since nothing reports its failures", () => {
  const [deployment, service] = app("a", podSpec(), running, 0) as [KubeObject, core.Service];
  expect(messagesOf(snapshotOf([deployment, service]))).toEqual([]);
  service.spec.type = "NodePort";
  expect(messagesOf(snapshotOf([deployment, service]))).toHaveLength(1);
});

test("pods that are gone before the news of their Deployment's rollout are no fault", () => {
  const [deployment, service] = app("a", podSpec(), running, 2) as [KubeObject, core.Service];
  expect(messagesOf(snapshotOf([deployment, service, ingress]))).toEqual([]);
});

test("a CronJob's Service and unbound PVC are no fault between its runs", () => {
  const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
  const template = { metadata: { labels: { app: "a" } }, spec: podSpec({}, { volumes }) };
  const others = [
    app("a")[1]!,
    object("v1", "PersistentVolumeClaim", "data", { spec: {}, status: { phase: "Pending" } }),
  ];
  const cronJob = object("batch/v1", "CronJob", "a", {
    spec: { jobTemplate: { spec: { template } } },
  });
  expect(messagesOf(snapshotOf([cronJob, ...others]))).toEqual([]);
  expect(messagesOf(snapshotOf(others))).toHaveLength(2);
});

const REFUSED = 'Get "http://10.0.0.1:80/": dial tcp 10.0.0.1:80: connect: connection refused';
const migrating = (seconds: number) => ({
  ...podStatus(waiting("PodInitializing").containerStatuses[0]!, {
    PodReadyToStartContainers: ["True", seconds],
  }),
  phase: "Pending",
  initContainerStatuses: [{ name: "migrate", ...runningSince(seconds) }],
});
const listening = (address: string, port: number) => [{ protocol: "TCP" as const, address, port }];

interface Start {
  status?: object;
  probe?: string;
  sockets?: ReturnType<typeof listening>;
  deadline?: number;
}

test.each<[string, Start, boolean]>([
  ["has migrated for 50 seconds", { status: migrating(950) }, false],
  ["has migrated for longer than the deadline", { status: migrating(300) }, true],
  ["has migrated within a longer deadline", { status: migrating(300), deadline: 900 }, false],
  ["does not listen yet", { probe: REFUSED }, false],
  ["does not listen within a short deadline", { probe: REFUSED, deadline: 60 }, true],
  ["is warming up", { probe: "HTTP probe failed with statuscode: 503" }, false],
  ["has no page for its probe", { probe: "HTTP probe failed with statuscode: 404" }, true],
  ["lacks its probe's program", { probe: "sh: curl: not found" }, true],
  ["listens on another port", { probe: REFUSED, sockets: listening("::", 3000) }, true],
  ["listens on loopback", { probe: REFUSED, sockets: listening("127.0.0.1", 80) }, true],
  ["has just begun to listen", { probe: REFUSED, sockets: listening("::", 80) }, false],
])("a new pod that %s", (_, start, isMarked) => {
  const { status = podStatus(runningSince(900)), probe, sockets = [], deadline } = start;
  const initContainers = "initContainerStatuses" in status ? [{ name: "migrate" }] : [];
  const spec = { ...probed, nodeName: "n", initContainers };
  const [deployment, service, pod] = app("a", spec, status, 1) as [KubeObject, ...KubeObject[]];
  Object.assign((deployment as { spec?: object }).spec!, { progressDeadlineSeconds: deadline });
  const events = probe ? [eventOf("Pod a-0", "Unhealthy", `Readiness probe failed: ${probe}`)] : [];
  // In a rollout, and at the first start.
  for (const old of [[app("a").at(-1)!], []]) {
    const snapshot = snapshotOf([deployment, service!, pod!, ...old]);
    const messages = messagesOf({ ...snapshot, events, sockets: { "Pod a-0": sockets } });
    expect(messages).toHaveLength(Number(isMarked));
  }
});

test("a volume that cannot be mounted is marked before the deadline", () => {
  const spec = podSpec({}, { nodeName: "n" });
  const objects = app("a", spec, waiting("ContainerCreating"), 1);
  objects[2]!.metadata.creationTimestamp = at(900);
  const events = [eventOf("Pod a-0", "FailedMount", "no such directory")];
  expect(messagesOf(snapshotOf(objects))).toEqual([]);
  expect(messagesOf({ ...snapshotOf(objects), events })).toEqual(["no such directory"]);
});

test("a pod that no scheduler takes names its schedulerName", () => {
  const objects = app("a", podSpec({}, { schedulerName: "typo" }), { phase: "Pending" });
  expect(messagesOf(snapshotOf(objects))).toEqual([
    expect.stringContaining("scheduler named typo"),
  ]);
});

test("the proxy's Event names a policy, for a user who cannot evaluate the policies", () => {
  const endpoints = [{ addresses: ["10.0.0.1"], targetRef: { name: "a-0" } }];
  const status = podStatus({ ...runningSince(1), ready: true }, { Ready: ["True", 1] });
  const slice = sliceOf({ ports: [{ port: 80 }], endpoints });
  const failure = "Failed to reach Service shop/a at 10.0.0.1:80: network policies block the pod";
  const snapshot = {
    ...snapshotOf([...app("a", podSpec(), status, 1).slice(1), ingress, slice]),
    events: [eventOf("Ingress a", "BackendUnreachable", failure)],
  };
  expect(messagesOf(snapshot)).toEqual([]);
  expect(messagesOf({ ...snapshot, blockedPorts: undefined })).toEqual([
    expect.stringContaining("network policies block"),
  ]);
});

test("a PVC that waits for an unschedulable pod is not the cause", () => {
  const spec = podSpec(
    {},
    { volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }] },
  );
  const status = {
    phase: "Pending",
    conditions: [{ type: "PodScheduled", status: "False", message: "Insufficient cpu" }],
  };
  const claim = object("v1", "PersistentVolumeClaim", "data", {
    spec: {},
    status: { phase: "Pending" },
  });
  expect(messagesOf(snapshotOf([...app("a", spec, status), claim]))).toEqual([
    "The pod cannot be scheduled: Insufficient cpu",
  ]);
});

test("the proxy's failure counts until it recovers, expires or loses its endpoint", () => {
  const snapshot = snapshotOf([
    ...app("a"),
    object("networking.k8s.io/v1", "Ingress", "a", {
      spec: { defaultBackend: { service: { name: "a", port: { number: 80 } } } },
      status: { loadBalancer: { ingress: [{}] } },
    }),
    object(
      "discovery.k8s.io/v1",
      "EndpointSlice",
      "a",
      { ports: [{ port: 80 }], endpoints: [{ addresses: ["10.0.0.1"] }] },
      { labels: { "kubernetes.io/service-name": "a" } },
    ),
  ]);
  const event = (reason: string, message: string, seconds: number) =>
    ({
      involvedObject: { uid: "Ingress a" },
      reason,
      message,
      lastTimestamp: at(seconds),
    }) as core.Event;
  const failure = (port: number, seconds: number) =>
    event(
      "BackendUnreachable",
      `Failed to reach Service shop/a at 10.0.0.1:${port}: refused`,
      seconds,
    );
  const recovery = event("BackendReachable", "Reached Service shop/a at 10.0.0.1:80 again", 950);
  const count = (...events: core.Event[]): number => messagesOf({ ...snapshot, events }).length;
  expect(count(failure(80, 990), recovery)).toBe(1);
  expect(count(recovery, failure(80, 900))).toBe(0);
  expect(count(failure(80, 100))).toBe(0);
  expect(count(failure(81, 990))).toBe(0);
});

test.each([
  ["the pod was starting", 970, undefined, []],
  ["the container was replaced since", 995, undefined, []],
  ["the container has stopped since, and the slice lags", undefined, undefined, []],
  ["the pod listens now", 100, 80, []],
  ["nothing explains it", 100, undefined, ["Unreachable"]],
  ["the pod still does not listen", 970, 81, ["Not listening"]],
])("the marks of a refused request, if %s", (_, startedAt, port, labels) => {
  const state = startedAt ? runningSince(startedAt) : { state: { waiting: {} } };
  const status = podStatus({ ...state, ready: true }, { Ready: ["True", 1] });
  const endpoints = [{ addresses: ["10.0.0.1"], targetRef: { name: "a-0" } }];
  const snapshot = snapshotOf([
    ...app("a", podSpec(), status, 1).slice(1),
    object("networking.k8s.io/v1", "Ingress", "a", {
      spec: { defaultBackend: { service: { name: "a", port: { number: 80 } } } },
      status: { loadBalancer: { ingress: [{}] } },
    }),
    object(
      "discovery.k8s.io/v1",
      "EndpointSlice",
      "a",
      { ports: [{ port: 80 }], endpoints },
      { labels: { "kubernetes.io/service-name": "a" } },
    ),
  ]);
  const failure = {
    involvedObject: { uid: "Ingress a" },
    reason: "BackendUnreachable",
    message: "Failed to reach Service shop/a at 10.0.0.1:80: connection refused",
    lastTimestamp: at(980),
  } as core.Event;
  const sockets: Snapshot["sockets"] = port
    ? { "Pod a-0": [{ protocol: "TCP" as const, address: "::", port }] }
    : {};
  const causes = causesOf(diagnose({ ...snapshot, events: [failure], sockets }));
  expect(causes.map(({ label }) => label)).toEqual(labels);
});

test("a backend without weight is only a warning, unless its rule has no other", () => {
  const failuresWith = (weight: number): string[] => {
    const backendRefs = [
      { name: "a", port: 80, weight },
      { name: "idle", port: 80, weight: 0 },
    ];
    const spec = { parentRefs: [{ name: "g" }], rules: [{ backendRefs }] };
    const route = object("gateway.networking.k8s.io/v1", "HTTPRoute", "r", { spec });
    const diagram = diagnose(
      snapshotOf([route, ...app("a"), ...app("idle", podSpec(), running, 0)]),
    );
    return causesOf(diagram).flatMap(({ tone, label }) => (tone === "bad" ? label : []));
  };
  expect(failuresWith(1)).toEqual([]);
  expect(failuresWith(0)).toEqual(["No backend"]);
});

test.each([
  ["0.0.0.0", 80, undefined],
  ["::", 80, undefined],
  ["10.0.0.1", 80, undefined],
  ["127.0.0.1", 80, "listens there only on 127.0.0.1"],
  ["0.0.0.0", 3000, "listens only on 3000"],
  ["", 0, "listens on none"],
])("without an Ingress, a pod that listens on %s:%d gives the mark %p", (address, port, text) => {
  const slice = object(
    "discovery.k8s.io/v1",
    "EndpointSlice",
    "web",
    {
      addressType: "IPv4",
      ports: [{ port: 80 }],
      endpoints: [{ addresses: ["10.0.0.1"], targetRef: { name: "web-0" } }],
    },
    { labels: { "kubernetes.io/service-name": "web" } },
  );
  const sockets = { "Pod web-0": port ? [{ protocol: "TCP" as const, address, port }] : [] };
  const causes = causesOf(diagnose({ ...snapshotOf([...app("web"), slice]), sockets }));
  expect<unknown>(causes.map(({ tone, message }) => [tone, message])).toEqual(
    text ? [["bad", expect.stringContaining(text)]] : [],
  );
});

test("the only pod's failing probe is a failure without an Event too", () => {
  const objects = app("a", probed, podStatus(runningSince(100)), 1);
  expect(causesOf(diagnose(snapshotOf(objects))).map(({ tone }) => tone)).toEqual(["bad"]);
});

const refusedProbe = (port: number) =>
  eventOf(
    "Pod a-0",
    "Unhealthy",
    `Readiness probe failed: ${REFUSED.replaceAll(":80", `:${port}`)}`,
  );
const unready = podStatus(runningSince(900), { PodReadyToStartContainers: ["True", 899] });
const scheduled = { ...probed, nodeName: "n" };

/** Whether the pod a-0 is drawn as one that is on its way. */
const isInProgress = (snapshot: Snapshot): boolean =>
  [...diagnose(snapshot).podHealth].find(([pod]) => pod.metadata.name === "a-0")![1].isInProgress ??
  false;

test.each([
  ["only its metrics port is open, and the probe's is declared", 80, listening("::", 9090), true],
  ["only another port is open, and the probe's is not declared", 81, listening("::", 80), false],
  ["only UDP is open", 81, [{ protocol: "UDP" as const, address: "::", port: 53 }], true],
  ["its node has not told", 81, undefined, true],
  ["it listens on ::1", 80, [...listening("::1", 80), ...listening("::", 9090)], false],
  ["it listens on ::1 and more", 80, [...listening("::1", 80), ...listening("0.0.0.0", 80)], true],
])("whether a pod that refuses its probe is starting, if %s", (_, port, own, isStarting) => {
  const ports = [{ containerPort: 9090 }, { containerPort: 80 }];
  const spec = { ...scheduled, containers: [{ name: "c", ports }, { name: "sidecar" }] };
  const snapshot = snapshotOf(app("a", spec, unready, 1));
  const sockets = own && { "Pod a-0": own };
  expect(isInProgress({ ...snapshot, events: [refusedProbe(port)], sockets })).toBe(isStarting);
});

const pulling = waiting("ContainerCreating");

test.each<[string, object, string[], boolean]>([
  ["had to wait for a node", pulling, ["FailedScheduling"], true],
  ["had to wait for a volume", unready, ["FailedMount"], true],
  [
    "got a node, but gets no sandbox",
    pulling,
    ["FailedScheduling", "FailedCreatePodSandBox"],
    false,
  ],
  ["cannot pull its image", waiting("ErrImagePull"), [], false],
  ["has an unknown state", { ...unready, reason: "NodeLost" }, [], false],
  [
    "waits only for a readiness gate",
    podStatus({ ...runningSince(900), ready: true }, { ContainersReady: ["True", 900] }),
    [],
    false,
  ],
])("whether a pod that %s is starting", (_, status, reasons, isStarting) => {
  const objects = app("a", scheduled, status, 1);
  objects[2]!.metadata.creationTimestamp = at(890);
  const events = reasons.map((reason) => eventOf("Pod a-0", reason, "failed"));
  expect(isInProgress({ ...snapshotOf(objects), events })).toBe(isStarting);
});

test("a pod without a Deployment gets ten minutes to start", () => {
  const startedAt = (seconds: number) => {
    const status = podStatus(runningSince(seconds));
    return isInProgress(snapshotOf([object("v1", "Pod", "a-0", { spec: scheduled, status })]));
  };
  expect([401, 400].map(startedAt)).toEqual([true, false]);
});

test("a slow start ends with its rollout's failure, or with the pod's deletion", () => {
  const [deployment, , pod] = app("a", scheduled, unready, 1) as [KubeObject, ...KubeObject[]];
  const failed = {
    ...deployment,
    status: { conditions: [{ type: "Progressing", status: "False" }] },
  };
  const deleted = { ...pod, metadata: { ...pod!.metadata, deletionTimestamp: at(910) } };
  expect([
    isInProgress(snapshotOf([deployment, pod!])),
    isInProgress(snapshotOf([failed, pod!])),
    isInProgress(snapshotOf([deployment, deleted])),
  ]).toEqual([true, false, false]);
});

test("a slow pod explains its Deployment's count, and a failing one is its only cause", () => {
  const objects = app("a", scheduled, unready, 1);
  expect(messagesOf(snapshotOf(objects))).toEqual([]);
  const events = [eventOf("Pod a-0", "Unhealthy", "Readiness probe failed: statuscode: 404")];
  expect(messagesOf({ ...snapshotOf([...objects, app("a").at(-1)!]), events })).toEqual([
    expect.stringContaining("statuscode: 404"),
  ]);
});

const rollingOut = { replicas: 2, readyReplicas: 2, updatedReplicas: 1 };

test.each<[string, object, object, boolean, string[]]>([
  ["is stuck", {}, rollingOut, false, ["Updating"]],
  ["is paused", { paused: true }, rollingOut, false, []],
  ["waits for deletions", { updateStrategy: { type: "OnDelete" } }, rollingOut, false, []],
  ["is a canary", { updateStrategy: { rollingUpdate: { partition: 1 } } }, rollingOut, false, []],
  ["is paused, and was refused a pod", { paused: true }, rollingOut, true, ["Updating"]],
  ["is paused, and lacks a pod", { paused: true }, { readyReplicas: 1 }, false, ["1/2 ready"]],
])("the marks of a rollout that %s", (_, spec, status, isRefused, labels) => {
  const [deployment, ...rest] = app("a") as [KubeObject & { spec: object }, ...KubeObject[]];
  Object.assign(deployment, { spec: { ...deployment.spec, ...spec }, status });
  const events = isRefused ? [eventOf("Deployment a", "FailedCreate", "exceeded quota")] : [];
  const causes = causesOf(diagnose({ ...snapshotOf([deployment, ...rest]), events }));
  expect(causes.map(({ label }) => label)).toEqual(labels);
});

const NO_ENDPOINTS = "Failed to reach Service shop/a: no ready endpoints";

test.each<[string, string, number, number]>([
  ["while the pods were stopping", NO_ENDPOINTS, 871, 1],
  ["before the pods were stopping", NO_ENDPOINTS, 870, 0],
  ["at a pod that is gone", "Failed to reach Service shop/a at 10.0.0.1:80: refused", 990, 0],
  ["for another Service", NO_ENDPOINTS.replace("shop/a", "shop/b"), 990, 0],
])("whether a request that failed %s marks a workload without replicas", (_, failure, time, n) => {
  const snapshot = snapshotOf([...app("a", podSpec(), running, 0), ingress, sliceOf({}, 900)]);
  const events = [eventOf("Ingress a", "BackendUnreachable", failure, time)];
  expect(messagesOf({ ...snapshot, events })).toHaveLength(n);
});

test("a workload without replicas is a fault if another controller's Ingress leads to it too", () => {
  const foreign = { ...ingress, metadata: { name: "b", namespace: "shop", uid: "Ingress b" } };
  const objects = [...app("a", podSpec(), running, 0), ingress, foreign];
  expect(messagesOf(snapshotOf(objects))).toEqual([expect.stringContaining("has no replicas")]);
});

const TIMEOUT = "no connection within 5s";
const BLOCKED = "network policies block the pod";

test.each<[string, boolean, boolean, string[]]>([
  [TIMEOUT, true, true, []],
  [TIMEOUT, true, false, []],
  [TIMEOUT, false, true, ["Unreachable"]],
  [BLOCKED, true, true, []],
  [BLOCKED, true, false, ["Blocked"]],
  [BLOCKED, false, true, ["Blocked"]],
  ["connection reset", true, true, ["Unreachable"]],
])("the marks of %p (at a pod: %p, policies known: %p)", (cause, isPod, isKnown, labels) => {
  const endpoints = [{ addresses: ["10.0.0.1"], targetRef: isPod ? { name: "a-0" } : undefined }];
  const status = podStatus({ ...runningSince(1), ready: true }, { Ready: ["True", 1] });
  const slice = sliceOf({ ports: [{ port: 80 }], endpoints });
  const failure = `Failed to reach Service shop/a at 10.0.0.1:80: ${cause}`;
  const diagram = diagnose({
    ...snapshotOf([...app("a", podSpec(), status, 1).slice(1), ingress, slice]),
    events: [eventOf("Ingress a", "BackendUnreachable", failure)],
    blockedPorts: isKnown ? [] : undefined,
  });
  expect(causesOf(diagram).map(({ label }) => label)).toEqual(labels);
});

test("a Service without pods is a fault if one of its workloads should have some", () => {
  const [resting, service] = app("a", podSpec(), running, 0) as [KubeObject, KubeObject];
  const template = { metadata: { labels: { app: "a" } }, spec: podSpec() };
  const daemonSet = object("apps/v1", "DaemonSet", "d", { spec: { template }, status: {} });
  expect(messagesOf(snapshotOf([resting, daemonSet, service]))).toEqual([
    expect.stringContaining("has no ready endpoints"),
  ]);
});

test("a node port is no fault while one pod of a workload without replicas still runs", () => {
  const [deployment, service] = app("a", podSpec(), running, 0) as [KubeObject, core.Service];
  service.spec.type = "NodePort";
  const pods = [app("a", podSpec(), { phase: "Succeeded" })[2]!, app("a")[3]!];
  expect(messagesOf(snapshotOf([deployment, service, ...pods]))).toEqual([]);
  expect(messagesOf(snapshotOf([deployment, service, pods[0]!]))).toHaveLength(1);
});

test.each<[string, string, boolean, number, string]>([
  ["has lost its volume", "Lost", false, 0, "no longer exists"],
  ["cannot be provisioned", "Pending", true, 0, "is not bound: no space"],
  ["keeps a pod waiting", "Pending", false, 1, "is not bound: no PersistentVolume matches it"],
])("a workload's PVC that %s is marked", (_, phase, hasFailed, replicas, message) => {
  const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
  const claim = object("v1", "PersistentVolumeClaim", "data", { spec: {}, status: { phase } });
  const objects = app("a", podSpec({}, { volumes }), { phase: "Pending" }, replicas);
  const failure = eventOf("PersistentVolumeClaim data", "ProvisioningFailed", "no space");
  const snapshot = { ...snapshotOf([...objects, claim]), events: hasFailed ? [failure] : [] };
  expect(messagesOf(snapshot)).toEqual([expect.stringContaining(message)]);
});

test.each<[string, object, core.Event[], string]>([
  ["pulls for too long", pulling, [], "busy"],
  [
    "pulls for too long, after waiting for a node",
    pulling,
    [eventOf("Pod a-0", "FailedScheduling", "full")],
    "busy",
  ],
  ["cannot mount a volume", pulling, [eventOf("Pod a-0", "FailedMount", "no directory")], "bad"],
  ["cannot pull its image", waiting("ErrImagePull"), [], "bad"],
])("the tone of the only pod, which %s", (_, status, events, tone) => {
  const diagram = diagnose({ ...snapshotOf(app("a", scheduled, status, 1)), events });
  expect<string[]>(causesOf(diagram).map((cause) => cause.tone)).toEqual([tone]);
});
