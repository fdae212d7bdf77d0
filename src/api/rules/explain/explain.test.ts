// test/e2e/workloads/explanations.test.ts has the usual faults, on real nodes.
import { describe, expect, test } from "bun:test";
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import { explain } from "./explain.ts";
import { sentenceOf, withDistinctCauses } from "./explanation.ts";
import { formatExplanations } from "./format.ts";
import type { Snapshot } from "./observations.ts";
import {
  app,
  at,
  event,
  object,
  observe,
  ownedBy,
  podSpec,
  podStatus,
  ready,
  runningSince,
} from "./testing/objects.ts";

/** The verdict of the first explanation, and then all facts. */
function told(objects: KubeObject[], more: Partial<Snapshot> = {}): string[] {
  const found = explain(observe(objects, more));
  const facts = withDistinctCauses(found).flatMap((each) => each.facts);
  return found[0] ? [found[0].verdict, ...facts.map(sentenceOf)] : [];
}

const listening = (port: number, address = "::", pod = "a-0"): Snapshot["sockets"] => ({
  [`Pod ${pod}`]: port ? [{ protocol: "TCP", address, port }] : [],
});
const exit = (startedAt: number, finishedAt: number) => ({
  terminated: { exitCode: 3, startedAt: at(startedAt), finishedAt: at(finishedAt) },
});
const crashLoop = podStatus({
  state: { waiting: { reason: "CrashLoopBackOff" } },
  lastState: exit(980, 985),
  restartCount: 2,
});
const CRASH = "Container c exited with code 3 and was restarted 2 times (CrashLoopBackOff)";
const probed = podSpec({ readinessProbe: { httpGet: { port: 80 } } });
const unready = podStatus(runningSince(100), { PodReadyToStartContainers: ["True", 99] });
const UNREADY = "Container c is running but not ready";
const creating = {
  ...podStatus({ state: { waiting: { reason: "ContainerCreating" } } }),
  phase: "Pending",
};

describe("a pod", () => {
  test("that is ready has no explanation, whatever went wrong before", () => {
    expect(told([...app("a"), event("Pod a-0", "FailedMount", "no", 0)])).toEqual([]);
  });

  test.each([1_000_000, 1e12])("that is not ready is in progress, at the time %d too", (now) => {
    const probe = event("Pod a-0/c", "Unhealthy", "Readiness probe failed: statuscode: 404");
    expect(told([...app("a", probed, unready), probe], { now })).toEqual([
      "in progress",
      UNREADY,
      "Readiness probe failed: statuscode: 404",
    ]);
  });

  test.each([
    [3000, "::", "listens only on 3000"],
    [80, "127.0.0.1", "listens there only on 127.0.0.1: make it listen on 0.0.0.0"],
    [0, "", "listens on no port"],
  ])("that listens on port %d of %p is compared with its probe", (port, address, text) => {
    expect(told(app("a", probed, unready), { sockets: listening(port, address) }).at(-1)).toBe(
      `Its probe asks for port 80, but the pod ${text}`,
    );
  });

  test.each<[string, object, KubeObject, boolean]>([
    ["a mount", creating, event("Pod a-0", "FailedMount", "it"), true],
    ["a mount that has succeeded since", unready, event("Pod a-0", "FailedMount", "it", 99), false],
    ["its scheduling", creating, event("Pod a-0", "FailedScheduling", "it"), false],
    ["its node", unready, event("Pod a-0", "NodeNotReady", "it"), true],
    ["an earlier container", unready, event("Pod a-0/c", "Unhealthy", "it", 50), false],
    ["the probe that killed it", crashLoop, event("Pod a-0/c", "Unhealthy", "it", 984), true],
    ["the run before its last", crashLoop, event("Pod a-0/c", "Unhealthy", "it", 900), false],
  ])("has a Warning about %s only while it holds", (_, status, warning, holds) => {
    expect(told([...app("a", probed, status), warning]).includes("it")).toBe(holds);
  });

  test("has failed in a crash loop, and not by one exit, nor with its node", () => {
    expect(told(app("a", podSpec(), crashLoop))).toEqual(["failed", CRASH]);
    const exited = app("a", podSpec(), podStatus({ state: exit(980, 985) }));
    expect(told(exited)).toEqual(["in progress", "Container c exited with code 3"]);
    expect(told([...exited, event("Pod a-0/c", "BackOff", "", 985)])[0]).toBe("failed");
    const stopped = podStatus(
      { state: exit(1, 985) },
      { PodReadyToStartContainers: ["False", 990] },
    );
    expect(told(app("a", podSpec(), stopped))).toEqual(["in progress"]);
  });

  test("that its probe keeps killing has failed until it is ready, also if Events are dropped", () => {
    const lastState = { terminated: { ...exit(960, 990).terminated, exitCode: 137 } };
    const killed = (isReady: boolean) => [
      ...app(
        "a",
        probed,
        podStatus({ ...runningSince(991), ready: isReady, restartCount: 3, lastState }),
      ),
      event("Pod a-0/c", "Unhealthy", "Liveness probe failed: connection refused", 800),
    ];
    expect(told(killed(false), { sockets: {} })).toEqual([
      "failed",
      "Container c exited with code 137 (SIGKILL) and was restarted 3 times",
      "Liveness probe failed: connection refused",
      "The ports on which the pod listens could not be read",
    ]);
    expect(told(killed(true))[0]).toBe("in progress");
  });

  test("that is killed for its deletion has not failed", () => {
    const status = { ...podStatus({ state: exit(1, 990) }), phase: "Failed" };
    const pod = object(
      "v1",
      "Pod",
      "p",
      { spec: podSpec(), status },
      { deletionTimestamp: at(990) },
    );
    expect(told([pod])).toEqual(["in progress"]);
  });

  test("without a node and without a condition blames no scheduler, unless it names one", () => {
    const pending = (more = {}) =>
      app("a", podSpec({}, { nodeName: "", ...more }), { phase: "Pending" });
    expect(told(pending())).toEqual(["in progress"]);
    expect(told(pending({ schedulerName: "typo" }))[1]).toBe("Waits for the scheduler typo");
  });

  test("leads to its PVC, whose Warning no Normal Event hides", () => {
    const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
    const objects = [
      ...app("a", podSpec({}, { nodeName: "", volumes }), { phase: "Pending" }, 2),
      object("v1", "PersistentVolumeClaim", "data", { spec: {}, status: { phase: "Pending" } }),
    ];
    const claim = "PersistentVolumeClaim data";
    expect(told([...objects, event(claim, "WaitForFirstConsumer", "")])).toEqual(["in progress"]);
    objects.push(
      event(claim, "ProvisioningFailed", "no\nRWX", 1),
      event(claim, "ExternalProvisioning", "wait"),
    );
    expect(formatExplanations(explain(observe(objects))).split("\n")).toEqual([
      "Service shop/a (in progress): no ready endpoints",
      "  Deployment a (in progress): 0 of 2 pods are available",
      "    Pod a-0 and 1 more (in progress): no node yet",
      "      PersistentVolumeClaim data (in progress): not bound",
      "        no RWX",
    ]);
  });
});

describe("a Deployment", () => {
  test("has failed once it has missed the deadline of its current spec", () => {
    const [deployment, ...rest] = app("a", probed, unready);
    const conditions = [{ type: "Progressing", reason: "ProgressDeadlineExceeded" }];
    const verdicts = [1, 2].map((generation) => {
      const metadata = { ...deployment!.metadata, generation };
      const status = { observedGeneration: 1, conditions };
      return told([{ ...deployment, metadata, status } as KubeObject, ...rest])[0];
    });
    expect(verdicts).toEqual(["failed", "in progress"]);
  });

  test("shows the crash of an earlier revision, which does not decide its verdict", () => {
    const annotations = { "deployment.kubernetes.io/revision": "1" };
    const old = [
      object(
        "apps/v1",
        "ReplicaSet",
        "old",
        {},
        { annotations, ...ownedBy("apps/v1", "Deployment", "a") },
      ),
      object(
        "v1",
        "Pod",
        "old",
        { spec: podSpec(), status: crashLoop },
        ownedBy("apps/v1", "ReplicaSet", "old"),
      ),
    ];
    expect(told([...app("a", podSpec(), creating), ...old])).toEqual(["in progress", CRASH]);
  });

  test("has the refusal of a pod only while that pod is missing", () => {
    const refusal = event("ReplicaSet a-1", "FailedCreate", "exceeded quota");
    const objects = app("a", podSpec(), creating, 2);
    expect(told([...objects.slice(0, -1), refusal])).toEqual(["in progress", "exceeded quota"]);
    expect(told([...objects, refusal])).toEqual(["in progress"]);
  });
});

test("a DaemonSet has the rejection of a pod that it has deleted", () => {
  const set = object("apps/v1", "DaemonSet", "d", {
    spec: {},
    status: { desiredNumberScheduled: 1 },
  });
  expect(told([set, event("Pod d-x7k2p", "SysctlForbidden", "sysctl")])).toEqual([
    "in progress",
    "sysctl",
  ]);
});

describe("a Job", () => {
  const job = (...conditions: object[]) =>
    object("batch/v1", "Job", "j", {
      spec: { template: { spec: podSpec() } },
      status: { conditions },
    });
  const pod = (status: object) =>
    object("v1", "Pod", "j-0", { spec: podSpec(), status }, ownedBy("batch/v1", "Job", "j"));
  const ended = { ...podStatus({ state: exit(1, 2) }), phase: "Failed" };

  test.each([ended, crashLoop])("is in progress while it retries (%#)", (status) => {
    expect(told([job(), pod(status)])).toEqual(["in progress", expect.stringContaining("code 3")]);
  });

  test("that has completed has no explanation, and neither have its failed pods", () => {
    expect(told([job({ type: "Complete", status: "True" }), pod(ended)])).toEqual([]);
  });

  test("that has failed shows the exit of a pod that it has deleted", () => {
    const failed = job({ type: "Failed", status: "True", reason: "BackoffLimitExceeded" });
    const deletedPods = [pod(crashLoop) as core.Pod];
    expect(told([failed], { deletedPods })).toEqual(["failed", "BackoffLimitExceeded", CRASH]);
  });
});

describe("requests", () => {
  const ingress = object("networking.k8s.io/v1", "Ingress", "a", {
    spec: { defaultBackend: { service: { name: "a", port: { number: 80 } } } },
  });
  const slice = (pods: number) =>
    object(
      "discovery.k8s.io/v1",
      "EndpointSlice",
      "a",
      {
        ports: [{ port: 80 }],
        endpoints: Array.from({ length: pods }, (_, i) => ({
          addresses: [`10.0.0.${i + 1}`],
          targetRef: { kind: "Pod", name: `a-${i}` },
        })),
      },
      { labels: { "kubernetes.io/service-name": "a" } },
    );
  const site = (pods: number, status = ready) => [
    ...app("a", podSpec(), status, pods),
    ingress,
    slice(pods),
  ];
  const failure = (text: string, seconds?: number) =>
    event("Ingress a", "BackendUnreachable", `Failed to reach Service shop/a${text}`, seconds);
  const refused = failure(" at 10.0.0.1:80: connection refused");
  const unserved = failure(": no ready endpoints");
  const recovery = (seconds: number) =>
    event("Ingress a", "BackendReachable", "Reached Service shop/a at 10.0.0.1:80 again", seconds);
  const restarted = podStatus({ ...runningSince(995), ready: true }, { Ready: ["True", 995] });

  test.each<[string, KubeObject[], Snapshot["sockets"], string | undefined]>([
    ["was refused", [...site(1), refused], {}, "failed"],
    ["was refused after a success", [...site(1), refused, recovery(900)], {}, "failed"],
    ["was refused before a success", [...site(1), refused, recovery(995)], {}, undefined],
    ["was refused by a pod that listens now", [...site(1), refused], listening(80), undefined],
    ["was refused by an earlier container", [...site(1, restarted), refused], {}, undefined],
    ["went to another port", [...site(1), failure(" at 10.0.0.1:81: reset")], {}, undefined],
    [
      "went on to a pod that listens",
      [...site(2), refused],
      listening(80, "::", "a-1"),
      "in progress",
    ],
    ["found no endpoint", [...site(0), unserved], {}, "failed"],
    ["found no endpoint before there was one", [...site(1), unserved], {}, undefined],
    ["found no endpoint before a success", [...site(0), unserved, recovery(995)], {}, undefined],
    [
      "found no endpoint with its port",
      [...app("a"), ingress, { ...slice(1), ports: [] } as KubeObject, unserved],
      {},
      "failed",
    ],
    ["never came, and no pod is wanted", site(0), {}, undefined],
  ])("the verdict if the last one %s", (_, objects, sockets, verdict) => {
    expect(told(objects, { sockets })[0]).toBe(verdict!);
  });

  test("a closed port is a fact before any request", () => {
    expect(told(site(1), { sockets: listening(3000) })).toEqual([
      "in progress",
      "Service a sends to TCP port 80, but pod a-0 listens only on 3000",
    ]);
  });

  test("a missing backend is told once, and has failed while the controller refuses it", () => {
    const warning = event("Ingress a", "InvalidBackend", "Service shop/a not found");
    const withdrawal = event(
      "Ingress a",
      "Resolved",
      "No longer applies: Service shop/a not found",
      995,
    );
    expect(told([ingress])).toEqual(["in progress", "Service a does not exist"]);
    expect(told([ingress, warning])).toEqual(["failed", "Service shop/a not found"]);
    expect(told([...site(1), warning, withdrawal])).toEqual([]);
  });
});

test("an operator's object leads to what it owns, also if the two own each other", () => {
  const subject = object("example.com/v1", "Shop", "s", {}, ownedBy("example.com/v1", "Till", "t"));
  const till = object("example.com/v1", "Till", "t", {}, ownedBy("example.com/v1", "Shop", "s"));
  const pod = object(
    "v1",
    "Pod",
    "p",
    { spec: podSpec(), status: crashLoop },
    ownedBy("example.com/v1", "Till", "t"),
  );
  const found = withDistinctCauses(explain(observe([subject, till, pod]), [subject]));
  expect(found.map((each) => `${each.object.kind} ${each.verdict}`)).toEqual([
    "Shop failed",
    "Till failed",
    "Pod failed",
  ]);
});
