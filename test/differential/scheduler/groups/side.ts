// An API server with its scheduler. The test plays the kubelets.
import type * as core from "../../../../src/api/gen/core/v1.ts";
import type { PodGroup } from "../../../../src/api/gen/scheduling/v1beta1.ts";
import { condition } from "../../../../src/api/rules/conditions.ts";
import { INITIALLY_SCHEDULED, minCountOf } from "../../../../src/api/rules/pod-groups.ts";
import { timestamp } from "../../../../src/api/rules/time.ts";
import {
  namespaces,
  nodes,
  podGroups,
  pods,
  priorityClasses,
  resource,
} from "../../../../src/client/resources.ts";
import type { ApiTransport } from "../../../../src/client/transport.ts";
import { type PodPlan, type PodState, priorities, type Step } from "./scenario.ts";

export type StartScheduler = () => Promise<AsyncDisposable>;

const isIn =
  ({ metadata }: PodGroup) =>
  ({ group }: PodState): boolean =>
    group === metadata.name;

export class Side implements AsyncDisposable {
  /** As of the last `view`. */
  pods: PodState[] = [];
  readonly #api: ApiTransport;
  readonly #startScheduler: StartScheduler;
  #scheduler: AsyncDisposable | undefined;
  #namespace = "";
  /** The message of each preempted pod's DisruptionTarget. */
  #victims: Record<string, string> = {};

  constructor(api: ApiTransport, startScheduler: StartScheduler) {
    this.#api = api;
    this.#startScheduler = startScheduler;
  }

  async start(): Promise<void> {
    for (const [name, value] of Object.entries(priorities))
      await resource(this.#api, priorityClasses).create({ metadata: { name }, value });
    this.#scheduler = await this.#startScheduler();
  }

  /** Removes the last scenario's pods and nodes, which preemption and the messages would count. */
  async begin(namespace: string): Promise<void> {
    for (const { name } of this.pods) await this.#delete(name);
    for (const { metadata } of (await resource(this.#api, nodes).list()).items)
      await resource(this.#api, nodes).delete(metadata.name!);
    await resource(this.#api, namespaces).create({ metadata: { name: namespace }, spec: {} });
    this.#namespace = namespace;
    this.#victims = {};
    this.pods = [];
  }

  async apply(step: Step): Promise<void> {
    const api = this.#api;
    const namespace = this.#namespace;
    if (step.type === "node") {
      const metadata = { name: step.name, labels: { name: step.name } };
      const allocatable = { cpu: String(step.cpus), pods: "100" };
      await resource(api, nodes).create({
        metadata,
        spec: {},
        status: { allocatable, capacity: allocatable },
      });
    } else if (step.type === "group") {
      const { name, minCount, priority, isDisruptedWhole } = step.group;
      const spec = {
        schedulingPolicy: minCount ? { gang: { minCount } } : { basic: {} },
        priorityClassName: priority,
        ...(isDisruptedWhole && minCount && { disruptionMode: { all: {} } }),
      };
      await resource(api, podGroups, namespace).create({ metadata: { name }, spec });
    } else if (step.type === "minCount") {
      const spec = { schedulingPolicy: { gang: { minCount: step.minCount } } };
      await api.patch({ ...podGroups, namespace, name: step.group }, "merge", { spec });
    } else if (step.type === "pods" || step.type === "restart") {
      if (step.type === "restart") await this.#scheduler?.[Symbol.asyncDispose]();
      for (const plan of step.pods) await this.#create(plan);
      if (step.type === "restart") this.#scheduler = await this.#startScheduler();
    } else if (step.type === "delete") await this.#delete(step.pod);
    else
      await api.patch({ ...pods, namespace, name: step.pod }, "merge", {
        spec: { schedulingGates: null },
      });
  }

  /** Values by their path. It also ends the pods that were preempted. */
  async view(showsNodes: boolean): Promise<Record<string, string>> {
    const view: Record<string, string> = {};
    const { items } = await resource(this.#api, pods, this.#namespace).list();
    this.pods = items.map(({ metadata, spec }) => ({
      name: metadata.name!,
      group: spec.schedulingGroup?.podGroupName,
      node: spec.nodeName,
    }));
    const groups = (await resource(this.#api, podGroups, this.#namespace).list()).items;
    // Upstream may try a gang once more after it has lost a member, so its last verdict is open.
    const short = new Set(
      groups
        .filter((each) => this.pods.filter(isIn(each)).length < minCountOf(each))
        .map(({ metadata }) => metadata.name),
    );
    for (const pod of items) {
      const { name = "", deletionTimestamp } = pod.metadata;
      const group = pod.spec.schedulingGroup?.podGroupName;
      const { reason, message } = condition(pod, "PodScheduled") ?? {};
      const node = pod.spec.nodeName && (showsNodes ? pod.spec.nodeName : "a node");
      // A member's message depends on its turn, and that on how often each has been tried.
      const verdict = short.has(group) ? "waits" : `${reason}: ${group ? "" : message}`;
      view[`pod[${name}]`] = node ?? `${verdict}; nominated for ${pod.status?.nominatedNodeName}`;
      if (!deletionTimestamp) continue;
      this.#victims[`victim[${name}]`] = String(condition(pod, "DisruptionTarget")?.message);
      await this.#delete(name);
    }
    for (const group of groups) {
      const { name } = group.metadata;
      const { status, reason, message = "" } = condition(group, INITIALLY_SCHEDULED) ?? {};
      const words = message.replaceAll(/\d+ scheduled, \d+ remaining/g, "COUNTS");
      view[`group[${name}]`] = short.has(name) ? "short" : `${status} ${reason}: ${words}`;
    }
    return { ...view, ...this.#victims };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scheduler?.[Symbol.asyncDispose]();
  }

  async #delete(name: string): Promise<void> {
    await resource(this.#api, pods, this.#namespace).delete(name, { gracePeriodSeconds: 0 });
  }

  async #create({ name, group, priority, node, isBound, isGated }: PodPlan): Promise<void> {
    const spec: core.PodSpec = {
      containers: [{ name: "c", image: "c", resources: { requests: { cpu: "1" } } }],
      priorityClassName: priority,
      ...(group && { schedulingGroup: { podGroupName: group } }),
      ...(node && (isBound ? { nodeName: node } : { nodeSelector: { name: node } })),
      ...(isGated && { schedulingGates: [{ name: "example.com/wait" }] }),
    };
    await resource(this.#api, pods, this.#namespace).create({ metadata: { name }, spec });
    // Victims of one priority are chosen by their start.
    const status = { startTime: timestamp(Number(name.slice(1)) * 1000 + 1e12) };
    await this.#api.patch(
      { ...pods, namespace: this.#namespace, name, subresource: "status" },
      "merge",
      { status },
    );
  }
}
