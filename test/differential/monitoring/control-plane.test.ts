// Gives the same workload to kubun's controller manager and scheduler and to upstream's, and
// compares their metrics. The test acts as the kubelet.
// @peers upstream
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { dirname } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { timestamp } from "../../../src/api/rules/time.ts";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { builtin, cronJobs, jobs, nodes, pods } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { ControllerManager } from "../../../src/controllers/mod.ts";
import { Scheduler } from "../../../src/scheduler/mod.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { eventually, until } from "../../../src/testing/until.ts";
import { hasChange, upstreamProgram, versionsOf } from "../setup.ts";
import { scrape, startProgram } from "./programs.ts";
import { missingMetrics, printCoverage, Scrape } from "./scrape.ts";

const sources = [
  "kube-controller-manager",
  "kube-scheduler",
  "kube-scheduler /metrics/resources",
] as const;
type Side = Record<(typeof sources)[number], () => Promise<Scrape>>;

const namespace = "default";
const DAY = 86_400_000;

const adminOf = ({ api }: TestApiServer): ApiTransport =>
  api.transport({ name: "admin", groups: ["system:masters"] });

const podSpec = (resources: core.ResourceRequirements = {}): core.PodSpec => ({
  restartPolicy: "Never",
  terminationGracePeriodSeconds: 0,
  containers: [{ name: "c", image: "app", resources }],
});

async function addNode(api: ApiTransport, name: string, isReady: boolean): Promise<void> {
  const labels = { "topology.kubernetes.io/region": "r", "topology.kubernetes.io/zone": "z" };
  const capacity = { cpu: isReady ? "2" : "0", memory: "4Gi", pods: isReady ? "20" : "0" };
  const now = timestamp(Date.now());
  const status = isReady ? "True" : "False";
  const conditions = [{ type: "Ready", status, lastHeartbeatTime: now, lastTransitionTime: now }];
  await api.create(nodes, { metadata: { name, labels }, status: { capacity, conditions } });
}

const isBound = (api: ApiTransport, name: string) =>
  until(`${name} to be bound`, async () => {
    const { spec } = await api.get<core.Pod>({ ...pods, namespace, name });
    return spec.nodeName;
  });

async function runJob(api: ApiTransport, name: string, spec: object, phase: string): Promise<void> {
  const all = { ...spec, completions: 2, parallelism: 2, template: { spec: podSpec() } };
  await api.create({ ...jobs, namespace }, { metadata: { name }, spec: all });
  const own = await until(`the pods of ${name}`, async () => {
    const { items } = await api.list<core.Pod>({ ...pods, namespace });
    const bound = items.filter(
      (pod) => pod.metadata.labels?.["job-name"] === name && pod.spec.nodeName,
    );
    return bound.length === 2 && bound;
  });
  for (const { metadata } of own) {
    const target = { ...pods, namespace, name: metadata.name!, subresource: "status" };
    await api.patch(target, "merge", { status: { phase } });
  }
}

/** A yearly CronJob that has missed one run, half a year ago. */
async function runCronJob(api: ApiTransport): Promise<void> {
  const month = new Date(Date.now() - 180 * DAY).getUTCMonth() + 1;
  const jobTemplate = { spec: { suspend: true, template: { spec: podSpec() } } };
  const spec = { schedule: `0 0 1 ${month} *`, suspend: true, jobTemplate };
  const target = { ...cronJobs, namespace, name: "yearly" };
  await api.create({ ...cronJobs, namespace }, { metadata: { name: target.name }, spec });
  const status = { lastScheduleTime: timestamp(Date.now() - 365 * DAY) };
  await api.patch({ ...target, subresource: "status" }, "merge", { status });
  await api.patch(target, "merge", { spec: { suspend: false } });
}

async function runWorkload(api: ApiTransport): Promise<void> {
  const create = (name: string, spec: core.PodSpec) =>
    api.create({ ...pods, namespace }, { metadata: { name }, spec });
  await addNode(api, "ready", true);
  await addNode(api, "down", false);
  await runJob(api, "succeeds", {}, "Succeeded");
  await runJob(api, "fails", { completionMode: "Indexed", backoffLimit: 1 }, "Failed");
  await runCronJob(api);
  await create("victim", podSpec({ requests: { cpu: "1500m" } }));
  await isBound(api, "victim");
  const priorityClasses = builtin("scheduling.k8s.io/v1/PriorityClass");
  await api.create(priorityClasses, { metadata: { name: "high" }, value: 10 });
  const limits = { cpu: "1500m", memory: "1Gi" };
  const preemptor = podSpec({ requests: { cpu: "750m", memory: "64Mi" }, limits });
  await create("preemptor", { ...preemptor, priorityClassName: "high" });
  await isBound(api, "preemptor");
  await create(
    "too-large",
    podSpec({
      requests: { cpu: "64", "example.com/gpu": "1" },
      limits: { "example.com/gpu": "1" },
    }),
  );
  await create("gated", { ...podSpec(), schedulingGates: [{ name: "example.com/gate" }] });
}

/** The series whose values do not depend on timing. */
const counted: readonly [source: keyof Side, name: string, labels?: Record<string, string>][] = [
  ["kube-controller-manager", "job_controller_jobs_finished_total"],
  ["kube-controller-manager", "job_controller_job_pods_finished_total"],
  [
    "kube-controller-manager",
    "job_controller_job_syncs_total",
    { action: "pods_created", result: "success" },
  ],
  [
    "kube-controller-manager",
    "job_controller_job_sync_duration_seconds_count",
    { action: "pods_created", result: "success" },
  ],
  ["kube-controller-manager", "cronjob_controller_job_creation_skew_duration_seconds_count"],
  ["kube-controller-manager", "node_collector_evictions_total"],
  ["kube-scheduler", "scheduler_pending_pods"],
  ["kube-scheduler", "scheduler_schedule_attempts_total", { result: "scheduled" }],
  ["kube-scheduler", "scheduler_pod_scheduling_attempts_count"],
  [
    "kube-scheduler",
    "scheduler_queue_incoming_pods_total",
    { event: hasChange("UnscheduledPodEvents") ? "UnscheduledPodAdd" : "UnschedulablePodAdd" },
  ],
  [
    "kube-scheduler",
    "scheduler_framework_extension_point_duration_seconds_count",
    { extension_point: "Bind" },
  ],
  ["kube-scheduler", "scheduler_unschedulable_pods", { plugin: "NodeResourcesFit" }],
  ["kube-scheduler /metrics/resources", "kube_pod_resource_request"],
  ["kube-scheduler /metrics/resources", "kube_pod_resource_limit"],
];

describe.skipIf(lacks(...["kube-controller-manager", "kube-scheduler"].map(upstreamProgram)))(
  "the metrics of the controller manager and the scheduler",
  () => {
    const resources = new AsyncDisposableStack();
    let ours: Side;
    let theirs: Side;

    async function startOurs(server: TestApiServer, version: string): Promise<Side> {
      const options = {
        transport: adminOf(server),
        kubernetesVersion: parseKubernetesVersion(version),
      };
      const manager = new ControllerManager({ ...options, nodeMonitorGracePeriod: DAY });
      const scheduler = new Scheduler(options);
      for (const component of [manager, scheduler]) {
        resources.defer(() => component.stop());
        await component.start();
      }
      return {
        "kube-controller-manager": async () => new Scrape(manager.metrics.text()),
        "kube-scheduler": async () => new Scrape(scheduler.metrics.text()),
        "kube-scheduler /metrics/resources": async () =>
          new Scrape(scheduler.metrics.resourcesText()),
      };
    }

    async function startUpstream(
      { kubeconfig }: TestApiServer,
      emulation: readonly string[],
    ): Promise<Side> {
      const start = async (name: string, own: readonly string[]): Promise<string> => {
        const [port] = freePorts(1);
        const flags = [
          ...own,
          ...emulation,
          `--kubeconfig=${kubeconfig}`,
          "--leader-elect=false",
          "--kube-api-qps=-1",
          "--bind-address=127.0.0.1",
          `--secure-port=${port}`,
          "--authorization-always-allow-paths=/metrics,/metrics/resources",
        ];
        const url = `https://127.0.0.1:${port}/metrics`;
        resources.use(await startProgram(name, flags, { dir: dirname(kubeconfig), url }));
        return url;
      };
      const periods = ["--node-monitor-grace-period=24h", "--node-monitor-period=1s"];
      const manager = await start("kube-controller-manager", periods);
      const scheduler = await start("kube-scheduler", []);
      return {
        "kube-controller-manager": () => scrape(manager),
        "kube-scheduler": () => scrape(scheduler),
        "kube-scheduler /metrics/resources": () => scrape(`${scheduler}/resources`),
      };
    }

    beforeAll(async () => {
      const versions = versionsOf("kube-controller-manager");
      const options = {
        kubernetesVersion: parseKubernetesVersion(versions.kubun),
        disabledAdmission: ["TaintNodesByCondition", "ServiceAccount"],
      };
      const ourServer = resources.use(await startApiServer(options));
      const theirServer = resources.use(await startApiServer(options));
      ours = await startOurs(ourServer, versions.kubun);
      theirs = await startUpstream(theirServer, versions.flags);
      await Promise.all([ourServer, theirServer].map((server) => runWorkload(adminOf(server))));
    });
    afterAll(() => resources.disposeAsync());

    test("count the workload as upstream's do", async () => {
      for (const [source, name, labels] of counted)
        await eventually(async () => {
          const expected = (await theirs[source]()).values(name, labels);
          expect(expected, name).not.toEqual({});
          expect((await ours[source]()).values(name, labels), name).toEqual(expected);
        });
      // Upstream may select a victim again before it sees the deletion.
      const scheduler = await ours["kube-scheduler"]();
      expect(scheduler.sum("scheduler_preemption_victims_sum")).toBe(1);
      // The pod that is too large tries too.
      expect(scheduler.sum("scheduler_preemption_attempts_total")).toBeGreaterThan(1);
    });

    test.each([...sources])(
      "of %s have upstream's families, labels and buckets",
      async (source) => {
        const both = [await ours[source](), await theirs[source]()] as const;
        printCoverage(source, ...both);
        expect(missingMetrics(source, ...both)).toEqual([]);
      },
    );
  },
);
