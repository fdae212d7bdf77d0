// Requests that set each field of a PodGroup and a Workload to good and bad values.
import { type RawRequest, types } from "../../../../src/apiserver/testing/raw-requests.ts";

const ROOT = "/apis/scheduling.k8s.io/v1beta1/namespaces/default";
const gang = { gang: { minCount: 2 } };

/** Merge patches for what a group and a template have in common. */
const settings: readonly object[] = [
  {},
  ...[
    {},
    { basic: {} },
    { basic: {}, ...gang },
    { gang: {} },
    { gang: { minCount: -1 } },
    { gang: { minCount: 5 } },
    { basic: {}, gang: null },
  ].map((schedulingPolicy) => ({ schedulingPolicy })),
  ...[{}, { all: {} }, { single: {} }, { all: {}, single: {} }].map((disruptionMode) => ({
    disruptionMode,
  })),
  ...["system-node-critical", "missing", "Not A Name"].map((priorityClassName) => ({
    priorityClassName,
  })),
  ...[0, 7, 2_000_000_000].map((priority) => ({ priority })),
  { preemptionPolicy: "Never" },
  { schedulingConstraints: { topology: [{ key: "zone" }] } },
  { resourceClaims: [{ name: "a", resourceClaimName: "b" }] },
];

const groupSpecs: readonly object[] = [
  ...settings,
  ...[{}, { workloadName: "w", templateName: "t" }, { workloadName: "W", templateName: "a.b" }].map(
    (workloadRef) => ({ workloadRef }),
  ),
  { parentCompositePodGroupName: "parent" },
];

const template = (name: string, more: object = {}): object => ({
  name,
  schedulingPolicy: gang,
  ...more,
});

const workloadSpecs: readonly object[] = [
  ...[
    ...settings.map((more) => [template("a", more)]),
    [],
    [template("b")],
    [template(""), template("A.b")],
    [template("a"), template("a")],
    [template("a"), template("b", { priority: 1 })],
    Array.from({ length: 9 }, (_, i) => template(`t${i}`)),
  ].map((podGroupTemplates) => ({ podGroupTemplates })),
  ...[
    {},
    { apiGroup: "batch", kind: "Job", name: "j" },
    { apiGroup: "A B", kind: "..", name: "a/b" },
  ].map((controllerRef) => ({ controllerRef })),
  { compositePodGroupTemplates: [{ name: "c", schedulingPolicy: { basic: {} } }] },
];

export function* objectRequests(): Generator<RawRequest> {
  for (const [plural, base, specs] of [
    ["podgroups", { schedulingPolicy: gang }, groupSpecs],
    ["workloads", { podGroupTemplates: [template("a")] }, workloadSpecs],
  ] as const) {
    const path = `${ROOT}/${plural}`;
    yield { method: "POST", path, body: { metadata: { name: "empty" } } };
    yield { method: "POST", path, body: { metadata: { name: "base" }, spec: base } };
    for (const spec of specs) {
      const body = { metadata: { name: "new" }, spec: { ...base, ...spec } };
      yield { method: "POST", path: `${path}?dryRun=All`, body };
      yield { method: "PATCH", path: `${path}/base?dryRun=All`, type: types.merge, body: { spec } };
    }
    yield { method: "PUT", path: `${path}/base`, body: { metadata: { name: "base" }, spec: base } };
  }
  const scheduled = {
    type: "PodGroupInitiallyScheduled",
    status: "True",
    lastTransitionTime: "2027-01-01T00:00:00Z",
  };
  const headers = { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" };
  for (const condition of [scheduled, { ...scheduled, reason: "Scheduled" }]) {
    const body = { status: { conditions: [condition] } };
    yield { method: "PATCH", path: `${ROOT}/podgroups/base/status`, type: types.merge, body };
    yield { method: "GET", path: `${ROOT}/podgroups`, headers };
  }
  yield { method: "GET", path: `${ROOT}/workloads`, headers };
  yield { method: "DELETE", path: `${ROOT}/podgroups/base` };
}
