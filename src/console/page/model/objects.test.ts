// Tests how the page interprets objects and logs.
import { expect, test } from "bun:test";
import type * as apps from "../../../api/gen/apps/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { BACKOFF_RESET_MS, containerFailures } from "../../../api/rules/container-failures.ts";
import { ansiParser, palette } from "./ansi.ts";
import { categoriesOf } from "./categories.ts";
import { drainStep } from "./drain-plan.ts";
import { healthOf, podHealth, podRowTone } from "./health.ts";
import { type Kind, titleOf } from "./kind.ts";
import { revisionsOf } from "./rollout.ts";

const now = Date.UTC(2026, 0, 1);

function podWith(
  container: Partial<core.ContainerStatus>,
  phase: core.PodStatus["phase"] = "Running",
): core.Pod {
  const status = {
    name: "c",
    image: "x",
    imageID: "",
    ready: false,
    restartCount: 0,
    ...container,
  };
  return {
    metadata: { name: "p", namespace: "n" },
    spec: { containers: [{ name: "c", readinessProbe: {} }] },
    status: {
      phase,
      containerStatuses: [status],
      conditions: [{ type: "Ready", status: status.ready ? "True" : "False" }],
    },
  };
}

const crashed = (ago: number, exitCode = 1) => ({
  restartCount: 2,
  lastState: {
    terminated: { exitCode, reason: "Error", finishedAt: new Date(now - ago).toISOString() },
  },
});

test("a pod is green only while it is ready and has not restarted lately", () => {
  const running = { state: { running: {} }, ready: true };
  const cases: [core.Pod, string, string | undefined, string | undefined][] = [
    [podWith(running), "Running", "good", undefined],
    [podWith({ ...running, ...crashed(BACKOFF_RESET_MS) }), "Running", "good", undefined],
    [
      podWith({ ...running, ...crashed(5000) }),
      "Restarted",
      "busy",
      "exited with code 1 and was restarted 2 times",
    ],
    [podWith({ ...running, ready: false }), "Not ready", "busy", "is running but not ready"],
    [
      podWith({ state: { waiting: { reason: "CrashLoopBackOff" } }, ...crashed(5000, 127) }),
      "CrashLoopBackOff",
      "bad",
      "exited with code 127 (command not found) and was restarted 2 times",
    ],
    [
      podWith({ state: { waiting: { reason: "ErrImagePull" } } }, "Pending"),
      "ErrImagePull",
      "bad",
      "cannot start (ErrImagePull)",
    ],
    [
      podWith({ state: { waiting: { reason: "ContainerCreating" } } }, "Pending"),
      "ContainerCreating",
      "busy",
      undefined,
    ],
    [
      podWith({ state: { terminated: { exitCode: 2 } } }, "Failed"),
      "ExitCode:2",
      "bad",
      "exited with code 2",
    ],
    [
      podWith({ state: { terminated: { exitCode: 0, reason: "Completed" } } }, "Succeeded"),
      "Completed",
      undefined,
      undefined,
    ],
  ];
  for (const [pod, ...expected] of cases) {
    const { label, tone } = podHealth(pod, now);
    expect<unknown[]>([label, tone, containerFailures(pod, now)[0]?.description]).toEqual(expected);
  }
  expect([podRowTone("1/1", "Running", "0", 0), podRowTone("1/2", "Running", "0", 0)]).toEqual([
    "good",
    "busy",
  ]);
  expect(
    [0, BACKOFF_RESET_MS].map((elapsed) => podRowTone("1/1", "Running", "3 (20s ago)", elapsed)),
  ).toEqual(["busy", "good"]);
});

test("a Deployment whose ready pods are of an older revision is not healthy, and odd custom resources have no health", () => {
  const deployment = (status: object) => ({ metadata: {}, spec: { replicas: 2 }, status });
  expect(
    healthOf("deployments.apps", deployment({ replicas: 2, updatedReplicas: 2, readyReplicas: 2 }))
      ?.tone,
  ).toBe("good");
  expect(
    healthOf("deployments.apps", deployment({ replicas: 3, updatedReplicas: 1, readyReplicas: 2 }))
      ?.label,
  ).toBe("Updating");
  for (const status of [{ conditions: "none" }, { conditions: [null, 1] }, { phase: {} }])
    expect(healthOf("a.example.com", deployment(status))).toBeUndefined();
});

test("a drain skips, evicts and is blocked by the same pods as kubectl's", () => {
  const pod = (
    kind: string | undefined,
    overrides: {
      name?: string;
      emptyDir?: boolean;
      phase?: "Succeeded";
      annotations?: Record<string, string>;
    } = {},
  ): core.Pod => ({
    metadata: {
      namespace: "n",
      annotations: overrides.annotations,
      ownerReferences: kind
        ? [{ apiVersion: "", kind, name: overrides.name ?? "d", uid: "", controller: true }]
        : [],
    },
    spec: { containers: [], volumes: overrides.emptyDir ? [{ name: "v", emptyDir: {} }] : [] },
    status: { phase: overrides.phase },
  });
  const pods = [
    pod("ReplicaSet"),
    pod("DaemonSet", { emptyDir: true }),
    pod("DaemonSet", { name: "deleted" }),
    pod("Node", { annotations: { "kubernetes.io/config.mirror": "" } }),
    pod(undefined),
    pod(undefined, { phase: "Succeeded", emptyDir: true }),
    pod("ReplicaSet", { emptyDir: true }),
  ];
  const actions = (force: boolean, deleteEmptyDirData: boolean) =>
    pods
      .map((one) => drainStep(one, new Set(["n/d"]), { force, deleteEmptyDirData }).action)
      .join(" ");
  expect(actions(false, false)).toBe("evict skip block skip block evict block");
  expect(actions(true, false)).toBe("evict skip evict skip evict evict block");
  expect(actions(false, true)).toBe("evict skip block skip block evict evict");
});

test("a rollback restores a revision's template and annotations, without the ReplicaSet's own", () => {
  const revision = "deployment.kubernetes.io/revision";
  const set = (number: number, uid: string): apps.ReplicaSet => ({
    metadata: {
      annotations: { [revision]: `${number}`, note: `v${number}` },
      ownerReferences: [{ apiVersion: "", kind: "", name: "", uid, controller: true }],
    },
    spec: {
      selector: {},
      template: {
        metadata: { labels: { app: "a", "pod-template-hash": "h" } },
        spec: { containers: [] },
      },
    },
  });
  const deployment = {
    metadata: { uid: "own", annotations: { [revision]: "10", note: "v10", added: "later" } },
  };
  const revisions = revisionsOf(deployment, [set(9, "own"), set(10, "own"), set(11, "other")]);
  expect(revisions.map(({ number }) => number)).toEqual([10, 9]);
  expect(revisions[1]!.undoPatch.body).toEqual([
    {
      op: "replace",
      path: "/spec/template",
      value: { metadata: { labels: { app: "a" } }, spec: { containers: [] } },
    },
    { op: "add", path: "/metadata/annotations", value: { [revision]: "10", note: "v9" } },
  ]);
});

test("colors last until they are reset, and other escape sequences are dropped", () => {
  const parse = ansiParser();
  expect(parse("\x1b[1;32mINFO\x1b[0m done \x1b[38;5;196mred")).toEqual([
    { text: "INFO", style: { fontWeight: "bold", color: palette[2] } },
    { text: " done ", style: {} },
    { text: "red", style: { color: "rgb(255 0 0)" } },
  ]);
  expect(parse("still\x1b[38;2;1;2;3;4mrgb\x1b[m")).toEqual([
    { text: "still", style: { color: "rgb(255 0 0)" } },
    { text: "rgb", style: { color: "rgb(1 2 3)", textDecoration: "underline" } },
  ]);
  const texts = parse("\x1b[2K\x1b]0;title\x07a\x1b(B\tb\r").map(({ text }) => text);
  expect(texts.join("")).toBe("a\tb");
});

test("every kind is in one category, and CRDs are grouped by their API group", () => {
  const kind = (id: string) => ({ id, group: id.split(".").slice(1).join(".") }) as Kind;
  const categories = categoriesOf(
    ["pods", "leases.coordination.k8s.io", "gateways.gateway.networking.k8s.io", "limitranges"].map(
      kind,
    ),
  );
  const places = categories.flatMap(({ title, kinds, groups }) => [
    ...kinds.map(({ id }) => `${title}: ${id}`),
    ...groups.map(([group]) => `${title}: ${group}`),
  ]);
  expect(places).toEqual([
    "Workloads: pods",
    "Custom resources: gateway.networking.k8s.io",
    "Other: coordination.k8s.io",
    "Other: core",
  ]);
  expect(titleOf({ kind: "NetworkPolicy", plural: "networkpolicies" })).toBe("NetworkPolicies");
});
