// Measures how fast a scheduler process binds a workload's pods, against the executable's API server
// and store.
import { availableParallelism } from "node:os";
import type * as coreV1 from "../../src/api/gen/core/v1.ts";
import { HttpTransport } from "../../src/client/http.ts";
import { loadKubeconfig } from "../../src/client/kubeconfig.ts";
import {
  coreEvents,
  namespaces,
  nodes,
  podGroups,
  pods,
  resource,
  services,
} from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { freePorts } from "../../src/testing/ports.ts";
import { ours, Server } from "../api/servers.ts";
import { cpuSecondsOf, memoryOf, until } from "../processes.ts";
import { gatedPod, nodeOf, otherPod, pauseOf, pod, podOf, serviceOf } from "./objects.ts";
import type { Workload } from "./workloads.ts";

const CONCURRENCY = 64;
/**
 * A scheduler that binds fewer pods than this in this time is stopped, because its rate is known by
 * then. A faster one must finish: it may be waiting for the API server, with nodes already chosen
 * for many pods that are not bound yet.
 */
const slowScheduler = { pods: 1000, milliseconds: 5000 };
/** Milliseconds without a new Event, after which the rest count as dropped. */
const EVENT_QUIET_TIME = 500;
const PROBE = "probe";
/** There are no service accounts, PriorityClasses or kubelets here. */
const disabledAdmission = ["ServiceAccount", "TaintNodesByCondition", "Priority"];

export interface BindResult {
  /** Pods per second, from the first binding or arrival until every pod is bound and has its Event. */
  rate: number;
  /** Milliseconds from each arrival to its binding. */
  waits: number[];
  /** Milliseconds of the scheduler's CPU time for each pod, over the same time as the rate. */
  cpu: number;
  /** The same for the API server and its store. */
  serverCpu: number;
  /** Pods that the scheduler has deleted. */
  preempted: number;
  /** The percentage of the bound pods that have got no Scheduled Event. */
  droppedEvents: number;
  /** The scheduler's final PSS, in MiB. */
  memory: number;
}

async function each(count: number, write: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async () => {
    while (next < count) await write(next++);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
}

async function makeNode(api: ApiTransport, node: coreV1.Node): Promise<void> {
  const created = await api.create<coreV1.Node>(nodes, node);
  await api.update(
    { ...nodes, name: created.metadata.name!, subresource: "status" },
    { ...created, status: node.status },
  );
}

const makePod = (api: ApiTransport, pod: coreV1.Pod) =>
  api.create({ ...pods, namespace: pod.metadata.namespace }, pod);

/** Creates the initial state, in which the initial pods are already bound. */
async function fill(api: ApiTransport, workload: Workload, measured: number): Promise<void> {
  const all = ["sched-0", "sched-1", ...Array.from({ length: 100 }, (_, i) => `ns-${i}`)];
  for (const name of all)
    await api.create(namespaces, { metadata: { name, labels: { team: "devops" } }, spec: {} });
  await each(workload.nodes, (i) => makeNode(api, nodeOf(workload, i)));
  if (workload.service)
    await api.create({ ...services, namespace: "sched-0" }, serviceOf(workload));
  if (workload.meanwhile === "gated")
    await each(Math.min(10_000, measured), (i) => makePod(api, gatedPod(i)));
  const { gang } = workload;
  if (gang)
    await each(Math.ceil(measured / gang), (i) =>
      resource(api, podGroups, "sched-0").create({
        metadata: { name: `gang-${i}` },
        spec: { schedulingPolicy: { gang: { minCount: Math.min(gang, measured) } } },
      }),
    );
  await each(workload.before, (i) => {
    const pod = podOf(workload, i);
    return makePod(api, { ...pod, spec: { ...pod.spec, nodeName: `node-${i % workload.nodes}` } });
  });
  // The probe pod's binding shows that the scheduler has started.
  if (workload.arrival)
    await makePod(api, pod(PROBE, { spec: { containers: [{ name: "c", image: "pause" }] } }));
  else await each(measured, (i) => makePod(api, podOf(workload, workload.before + i)));
}

/** Creates the measured pods at the workload's pace, and notes when each was sent. */
async function arrive(
  api: ApiTransport,
  workload: Workload,
  measured: number,
  sent: Map<string, number>,
): Promise<void> {
  const startedAt = performance.now();
  await each(measured, async (i) => {
    const pause = startedAt + (1000 * i) / workload.arrival! - performance.now();
    if (pause > 0) await Bun.sleep(pause);
    const created = podOf(workload, workload.before + i);
    sent.set(created.metadata.name!, performance.now());
    await makePod(api, created);
  });
}

/** Creates a background pod. For churn, it also creates and deletes a node and a Service. */
async function backgroundEvent(api: ApiTransport, workload: Workload, i: number): Promise<void> {
  const pod = otherPod(`other-${i}`, workload.meanwhile);
  await makePod(api, pod);
  if (workload.meanwhile !== "churn") return;
  const [node, service] = [
    nodeOf(workload, workload.nodes + i),
    serviceOf({ ...workload, labels: { app: "churn" } }),
  ];
  await makeNode(api, node);
  await api.create({ ...services, namespace: "sched-0" }, service);
  await resource(api, nodes).delete(node.metadata.name!);
  await resource(api, services, "sched-0").delete(service.metadata.name!);
  await resource(api, pods, "sched-0").delete(pod.metadata.name!);
}

/**
 * Calls `onEvent` for each Scheduled Event after `resourceVersion`, until no more arrive. A watch
 * from the start would take CPU time from what is measured.
 */
async function followLateEvents(
  api: ApiTransport,
  resourceVersion: string | undefined,
  onEvent: () => void,
): Promise<void> {
  const quiet = new AbortController();
  const timer = setTimeout(() => quiet.abort(), EVENT_QUIET_TIME);
  const options = { resourceVersion, fieldSelector: "reason=Scheduled" };
  const target = { ...coreEvents, metadataOnly: true };
  for await (const { object } of api.watch(target, options, quiet.signal)) {
    if (!object.metadata.name?.startsWith("pod-")) continue;
    timer.refresh();
    onEvent();
  }
}

/** Waits until there are `expected` of them, or until no more arrive. */
async function countScheduledEvents(api: ApiTransport, expected: number): Promise<number> {
  for (let before = -1; ; await Bun.sleep(EVENT_QUIET_TIME)) {
    const { items } = await api.list(
      { ...coreEvents, metadataOnly: true },
      { fieldSelector: "reason=Scheduled" },
    );
    const count = items.filter(({ metadata }) => metadata.name!.startsWith("pod-")).length;
    if (count >= expected || count === before) return Math.min(count, expected);
    before = count;
  }
}

/**
 * @param command the scheduler's command, without the common flags
 * @param max the maximum number of measured pods
 */
export async function bind(
  command: readonly string[],
  workload: Workload,
  max: number,
): Promise<BindResult> {
  await using cleanup = new AsyncDisposableStack();
  const server = cleanup.use(await Server.make(ours, `0-${availableParallelism() - 1}`));
  const gates = workload.gang ? ["--feature-gates=GenericWorkload=true"] : [];
  const apis = workload.gang ? ["--runtime-config=scheduling.k8s.io/v1beta1=true"] : [];
  await server.up([`--disable-admission-plugins=${disabledAdmission}`, ...gates, ...apis]);
  const kubeconfig = server.writeKubeconfig();
  const api = new HttpTransport(await loadKubeconfig(kubeconfig));
  cleanup.defer(() => api.close());
  const measured = Math.min(workload.measured, max);
  await fill(api, workload, measured);

  const waiting = new Set(Array.from({ length: measured }, (_, i) => `pod-${workload.before + i}`));
  const sent = new Map<string, number>();
  const waits: number[] = [];
  let started: { at: number; cpu: number; serverCpu: number } | undefined;
  let lastVersion: string | undefined;
  let [last, preempted] = [0, 0];
  let failure: unknown;
  const stopped = new AbortController();
  cleanup.defer(() => stopped.abort());
  const { resourceVersion } = (await api.list(pods, { limit: 1 })).metadata;
  const follow = async (): Promise<void> => {
    // Only the metadata of bound pods, so that this process takes little from the others.
    const options = { resourceVersion, fieldSelector: "spec.nodeName!=" };
    for await (const { type, object } of api.watch(
      { ...pods, metadataOnly: true },
      options,
      stopped.signal,
    )) {
      const { name = "" } = object.metadata;
      if (type === "DELETED" && name.startsWith("pod-")) preempted++;
      if (type !== "ADDED" || !(waiting.delete(name) || name === PROBE)) continue;
      last = performance.now();
      lastVersion = object.metadata.resourceVersion;
      started ??= { at: last, ...cpuSeconds() };
      if (sent.has(name)) waits.push(last - sent.get(name)!);
    }
    throw new Error("the watch of the pods has ended");
  };
  follow().catch((error: unknown) => (failure = error));

  const [port] = freePorts(1);
  const flags = [
    `--kubeconfig=${kubeconfig}`,
    `--secure-port=${port}`,
    "--bind-address=127.0.0.1",
    "--leader-elect=false",
    ...gates,
  ];
  const scheduler = Bun.spawn([...command, ...flags], { stdout: "ignore", stderr: "ignore" });
  const cpuSeconds = () => ({
    cpu: cpuSecondsOf([scheduler.pid]),
    serverCpu: cpuSecondsOf(server.pids),
  });
  const waitUntil = <T>(what: string, condition: () => T | undefined) =>
    until(`${command[0]} has not ${what}`, 300, async () => {
      if (failure) throw failure;
      if (scheduler.exitCode !== null)
        throw new Error(`${command.join(" ")} ended with ${scheduler.exitCode}`);
      return condition();
    });
  let others = 0;
  let background = Promise.resolve();
  const disturb = () => {
    if (workload.meanwhile && workload.meanwhile !== "gated")
      background = background.then(() => backgroundEvent(api, workload, others++));
  };
  let timer: ReturnType<typeof setInterval> | undefined;
  try {
    const { at, cpu, serverCpu } = await waitUntil("bound a pod", () => started);
    disturb();
    timer = setInterval(disturb, pauseOf(workload));
    if (workload.arrival) await arrive(api, workload, measured, sent);
    const isSlow = () =>
      !workload.arrival &&
      last - at > slowScheduler.milliseconds &&
      measured - waiting.size < slowScheduler.pods;
    await waitUntil("bound all pods", () => waiting.size === 0 || isSlow() || undefined);
    const boundPods = measured - waiting.size;
    clearInterval(timer);
    // A slow scheduler is still binding, so its Events would not end.
    if (waiting.size === 0)
      await followLateEvents(api, lastVersion, () => (last = performance.now()));
    const rate = (1000 * boundPods) / (last - at);
    const ended = cpuSeconds();
    // The first victim of a short run may not be gone yet.
    if (workload.preempts)
      await until(`${command[0]} has preempted no pod`, 10, async () => preempted > 0 || undefined);
    const memory = memoryOf([scheduler.pid]).pss;
    const droppedEvents = 100 * (1 - (await countScheduledEvents(api, boundPods)) / boundPods);
    return {
      rate,
      waits,
      cpu: (1000 * (ended.cpu - cpu)) / boundPods,
      serverCpu: (1000 * (ended.serverCpu - serverCpu)) / boundPods,
      preempted,
      droppedEvents,
      memory,
    };
  } finally {
    clearInterval(timer);
    await background;
    scheduler.kill("SIGKILL");
    await scheduler.exited;
  }
}
