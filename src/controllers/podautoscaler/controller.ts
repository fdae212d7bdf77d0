// The HorizontalPodAutoscaler controller: periodically reads metrics, computes the replicas and
// scales the target.

import { deepEqual } from "../../api/equal.ts";
import type * as autoscalingV1 from "../../api/gen/autoscaling/v1.ts";
import type * as autoscaling from "../../api/gen/autoscaling/v2.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { toNumber } from "../../api/quantity.ts";
import { parseLabelSelector } from "../../api/rules/selectors.ts";
import { timestamp } from "../../api/rules/time.ts";
import { isConflict, isNotFound } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { type Collection, horizontalPodAutoscalers, keyOf, pods } from "../../client/resources.ts";
import type { Target } from "../../client/transport.ts";
import { isStaleWrite, WorkQueue } from "../../client/workqueue.ts";
import { errorMessage } from "../../platform/errors.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  FIELD_MANAGER,
  queueOptions,
} from "../framework/context.ts";
import { discover } from "../framework/discovery.ts";
import { indexByLabel, SelectorIndex, selectObjects } from "../framework/selections.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { updateStatus } from "../framework/write.ts";
import { ScaleHistory } from "./behavior.ts";
import {
  computeReplicasForMetric,
  MetricError,
  type MetricProposal,
  type MetricsClient,
} from "./metrics.ts";
import { RestMetricsClient, resourceForReference } from "./metrics-client.ts";

const MAX_RESCALE_ATTEMPTS = 5;

type Autoscaler = autoscaling.HorizontalPodAutoscaler;
type Scale = autoscalingV1.Scale;

interface SelectorProblem {
  reason: string;
  message: string;
  /** Absent if the Event says the same as the condition. */
  event?: { reason: string; message: string };
}

/** Collects the status conditions of one sync. */
class Conditions {
  readonly #now: number;
  readonly #conditions: autoscaling.HorizontalPodAutoscalerCondition[];

  constructor(now: number, before: readonly autoscaling.HorizontalPodAutoscalerCondition[]) {
    this.#now = now;
    this.#conditions = [...before];
  }

  get conditions(): readonly autoscaling.HorizontalPodAutoscalerCondition[] {
    return this.#conditions;
  }

  set(type: string, isTrue: boolean, reason: string, message: string): void {
    const status = isTrue ? "True" : "False";
    const at = this.#conditions.findIndex((c) => c.type === type);
    const before = this.#conditions[at];
    const lastTransitionTime =
      before?.status === status ? before.lastTransitionTime : timestamp(this.#now);
    this.#conditions.splice(at < 0 ? this.#conditions.length : at, at < 0 ? 0 : 1, {
      type,
      status,
      lastTransitionTime,
      reason,
      message,
    });
  }

  isTrue(type: string): boolean {
    return this.#conditions.some((c) => c.type === type && c.status === "True");
  }

  remove(type: string): void {
    const at = this.#conditions.findIndex((c) => c.type === type);
    if (at >= 0) this.#conditions.splice(at, 1);
  }
}

export function podAutoscaler(ctx: ControllerContext, settings: ManagerSettings): Controller {
  const controller = new PodAutoscaler(ctx, settings);
  return controller;
}

class PodAutoscaler implements Controller {
  readonly #ctx: ControllerContext;
  readonly #settings: ManagerSettings;
  readonly #events: EventSink;
  readonly #autoscalers: Informer<Autoscaler>;
  readonly #pods: Informer<core.Pod>;
  readonly #metrics: MetricsClient;
  readonly #queue: WorkQueue;
  readonly #histories = new Map<string, ScaleHistory>();
  /** Each HPA's pod selector, by HPA key. Used to detect pods that more than one HPA controls. */
  readonly #selectors = new SelectorIndex();
  #kinds: readonly Collection[] = [];

  constructor(ctx: ControllerContext, settings: ManagerSettings) {
    this.#ctx = ctx;
    this.#settings = settings;
    this.#events = ctx.events("horizontal-pod-autoscaler");
    this.#autoscalers = ctx.informers.for(horizontalPodAutoscalers);
    this.#pods = indexByLabel(ctx.informers.for(pods));
    this.#metrics = new RestMetricsClient(ctx.transport, (reference) =>
      this.#collection(reference),
    );
    const options = queueOptions(
      ctx,
      settings.concurrentHorizontalPodAutoscalerSyncs,
      settings.horizontalPodAutoscalerSyncPeriod,
    );
    this.#queue = new WorkQueue("horizontalpodautoscaler", (key) => this.#reconcile(key), {
      ...options,
      isPeriodic: true,
    });
    this.#autoscalers.on({
      add: (a) => this.#queue.add(keyOf(a)),
      // The controller's own status updates must not trigger an early sync.
      update: (before, a) => {
        // If the new target is missing, no sync would release the pods of the old one.
        if (!deepEqual(before.spec.scaleTargetRef, a.spec.scaleTargetRef))
          this.#selectors.delete(keyOf(a));
        if (before.metadata.generation !== a.metadata.generation) this.#queue.add(keyOf(a));
      },
      delete: (a) => {
        this.#histories.delete(keyOf(a));
        this.#selectors.delete(keyOf(a));
      },
    });
  }

  start(): void {
    this.#queue.start();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  /** Repeats discovery for an unknown kind, because its CRD may be new. */
  async #collection(reference: autoscaling.CrossVersionObjectReference): Promise<Collection> {
    try {
      return resourceForReference(reference, this.#kinds);
    } catch {
      this.#kinds = (await discover(this.#ctx.transport)).allVersions;
      return resourceForReference(reference, this.#kinds);
    }
  }

  /**
   * Retries conflicts at once. They are common, because the target's controller keeps updating its
   * status.
   */
  async #rescale(
    target: Target & { name: string },
    currentScale: Scale,
    replicas: number,
  ): Promise<void> {
    const { transport } = this.#ctx;
    for (let attempt = 1, scale = currentScale; ; attempt++) {
      try {
        return void (await transport.update(
          target,
          { ...scale, spec: { replicas } },
          { fieldManager: FIELD_MANAGER },
        ));
      } catch (error) {
        if (!isConflict(error) || attempt === MAX_RESCALE_ATTEMPTS) throw error;
        scale = await transport.get<Scale>(target);
      }
    }
  }

  async #reconcile(key: string): Promise<{ requeueAfter: number } | undefined> {
    const autoscaler = this.#autoscalers.lister.get(key);
    if (!autoscaler) return undefined;
    const now = this.#ctx.clock.now();
    const conditions = new Conditions(now, autoscaler.status?.conditions ?? []);
    const warn = (reason: string, message: string) =>
      this.#events.event(
        referenceTo(autoscaler, horizontalPodAutoscalers),
        "Warning",
        reason,
        message,
      );
    const next = { requeueAfter: this.#settings.horizontalPodAutoscalerSyncPeriod };

    const { scaleTargetRef } = autoscaler.spec;
    const target = {
      namespace: autoscaler.metadata.namespace,
      name: scaleTargetRef.name,
      subresource: "scale",
    };
    let collection: Collection;
    let scale: Scale;
    try {
      collection = await this.#collection(scaleTargetRef);
      scale = await this.#ctx.transport.get<Scale>({
        group: collection.group,
        version: collection.version,
        resource: collection.resource,
        ...target,
      });
    } catch (error) {
      const cause = errorMessage(error);
      if (isNotFound(error)) this.#selectors.delete(key);
      warn("FailedGetScale", cause);
      conditions.set(
        "AbleToScale",
        false,
        "FailedGetScale",
        `the HPA controller was unable to get the target's current scale: ${cause}`,
      );
      await this.#updateStatusIfNeeded(
        autoscaler,
        { ...autoscaler.status, desiredReplicas: autoscaler.status?.desiredReplicas ?? 0 },
        conditions,
      );
      return next;
    }
    conditions.set(
      "AbleToScale",
      true,
      "SucceededGetScale",
      "the HPA controller was able to get the target's current scale",
    );

    const current = scale.spec?.replicas ?? 0;
    const history = this.#histories.getOrInsertComputed(key, () => new ScaleHistory());
    history.recordInitialRecommendation(now, current);
    const { metrics, ...decision } = await this.#computeDesiredReplicas(
      autoscaler,
      scale,
      history,
      conditions,
      warn,
    );
    const status = {
      ...(autoscaler.status?.lastScaleTime
        ? { lastScaleTime: autoscaler.status.lastScaleTime }
        : {}),
      currentReplicas: current,
      desiredReplicas: decision.replicas ?? autoscaler.status?.desiredReplicas ?? 0,
      currentMetrics: metrics ?? null,
      ...(this.#ctx.gates.enabled("HPAGeneration")
        ? { observedGeneration: autoscaler.metadata.generation ?? 0 }
        : {}),
    };
    if (decision.replicas !== undefined && decision.replicas !== current) {
      const size = `New size: ${decision.replicas}; reason: ${decision.reason}`;
      try {
        await this.#rescale(
          {
            group: collection.group,
            version: collection.version,
            resource: collection.resource,
            ...target,
          },
          scale,
          decision.replicas,
        );
      } catch (error) {
        const cause = errorMessage(error);
        warn("FailedRescale", `${size}; error: ${cause}`);
        conditions.set(
          "AbleToScale",
          false,
          "FailedUpdateScale",
          `the HPA controller was unable to update the target scale: ${cause}`,
        );
        await this.#updateStatusIfNeeded(
          autoscaler,
          { ...status, desiredReplicas: autoscaler.status?.desiredReplicas ?? 0 },
          conditions,
        );
        throw error;
      }
      this.#events.event(
        referenceTo(autoscaler, horizontalPodAutoscalers),
        "Normal",
        "SuccessfulRescale",
        size,
      );
      conditions.set(
        "AbleToScale",
        true,
        "SucceededRescale",
        `the HPA controller was able to update the target scale to ${decision.replicas}`,
      );
      if (!this.#reportsScaledToZero) conditions.remove("ScaledToZero");
      else if (decision.replicas === 0)
        conditions.set(
          "ScaledToZero",
          true,
          "ScaledToZero",
          "the HPA controller scaled the workload to zero",
        );
      else
        conditions.set(
          "ScaledToZero",
          false,
          "NotScaledToZero",
          "the HPA controller did not scale the workload to zero",
        );
      history.storeScaleEvent(now, current, decision.replicas, autoscaler.spec.behavior);
      status.lastScaleTime = timestamp(now);
    }
    await this.#updateStatusIfNeeded(autoscaler, status, conditions);
    return next;
  }

  /**
   * Since 1.36, the ScaledToZero condition records that the HPA, rather than a user, scaled the
   * target to zero.
   */
  get #reportsScaledToZero(): boolean {
    return (
      this.#ctx.gates.enabled("HPAScaleToZero") && this.#ctx.gates.has("HPAScaledToZeroCondition")
    );
  }

  /** The result has no `replicas` if the metrics are unavailable. */
  async #computeDesiredReplicas(
    autoscaler: Autoscaler,
    scale: Scale,
    history: ScaleHistory,
    conditions: Conditions,
    warn: (reason: string, message: string) => void,
  ): Promise<{ replicas?: number; reason?: string; metrics?: autoscaling.MetricStatus[] }> {
    const { minReplicas: min = 1, maxReplicas: max, behavior } = autoscaler.spec;
    const current = scale.spec?.replicas ?? 0;
    const scalesFromZero = this.#ctx.gates.has("HPAScaledToZeroCondition")
      ? this.#reportsScaledToZero && conditions.isTrue("ScaledToZero")
      : min === 0;
    if (current === 0 && !scalesFromZero) {
      if (!this.#reportsScaledToZero) conditions.remove("ScaledToZero");
      conditions.set(
        "ScalingActive",
        false,
        "ScalingDisabled",
        "scaling is disabled since the replica count of the target is zero",
      );
      return { replicas: 0, reason: "" };
    }
    if (current > max)
      return { replicas: max, reason: "Current number of replicas above Spec.MaxReplicas" };
    const belowMin = { replicas: min, reason: "Current number of replicas below Spec.MinReplicas" };
    if (current > 0 && current < min) return belowMin;
    const measured = await this.#computeReplicasForMetrics(autoscaler, scale, conditions, warn);
    if (measured?.replicas === undefined) return measured ?? {};
    const { horizontalPodAutoscalerDownscaleStabilization: window } = this.#settings;
    const normalized = history.normalizeDesiredReplicas(
      this.#ctx.clock.now(),
      { current, desired: measured.replicas, min, max },
      window,
      behavior,
    );
    conditions.set("AbleToScale", true, ...normalized.ableToScale);
    conditions.set("ScalingLimited", normalized.limited, ...normalized.limitReason);
    if (current === 0 && normalized.replicas < min)
      return { ...belowMin, metrics: measured.metrics };
    const reason =
      measured.replicas > current ? `${measured.name} above target` : "All metrics below target";
    return { replicas: normalized.replicas, reason, metrics: measured.metrics };
  }

  /**
   * Returns the highest replica count that any metric proposes. If any metric cannot be read, the
   * target is not scaled down.
   */
  async #computeReplicasForMetrics(
    autoscaler: Autoscaler,
    scale: Scale,
    conditions: Conditions,
    warn: (reason: string, message: string) => void,
  ): Promise<(Partial<MetricProposal> & { metrics: autoscaling.MetricStatus[] }) | undefined> {
    const namespace = autoscaler.metadata.namespace!;
    const { metrics = [], behavior } = autoscaler.spec;
    const selector = scale.status?.selector ?? "";
    const selected = this.#selectPods(autoscaler, selector);
    if (!Array.isArray(selected)) {
      const { reason, message, event = selected } = selected;
      warn(event.reason, event.message);
      warn("FailedComputeMetricsReplicas", event.message);
      conditions.set("ScalingActive", false, reason, message);
      return undefined;
    }
    const defaultTolerance = this.#settings.horizontalPodAutoscalerTolerance;
    const tolerance = (rules: autoscaling.HPAScalingRules | undefined) =>
      rules?.tolerance === undefined ? defaultTolerance : toNumber(rules.tolerance);
    const target = {
      namespace,
      selector,
      pods: selected,
      replicas: { spec: scale.spec?.replicas ?? 0, status: scale.status?.replicas ?? 0 },
      tolerances: { up: tolerance(behavior?.scaleUp), down: tolerance(behavior?.scaleDown) },
      timing: {
        now: this.#ctx.clock.now(),
        cpuInitializationPeriod: this.#settings.horizontalPodAutoscalerCpuInitializationPeriod,
        initialReadinessDelay: this.#settings.horizontalPodAutoscalerInitialReadinessDelay,
      },
    };
    const results = await Promise.all(
      metrics.map((spec) =>
        computeReplicasForMetric(this.#metrics, target, spec).catch((error: unknown) => error),
      ),
    );
    const errors = results.filter((f) => f instanceof MetricError);
    const other = results.find((f) => f instanceof Error && !(f instanceof MetricError));
    if (other) throw other;
    const proposals = results.filter((f) => !(f instanceof Error)) as MetricProposal[];
    // A failed metric keeps its position in the list.
    const statuses = results.map((f) =>
      f instanceof Error ? { type: "" } : (f as MetricProposal).status,
    ) as autoscaling.MetricStatus[];
    for (const error of errors) warn(error.reason, error.detail);
    const largest = proposals.reduce((a, b) => (b.replicas > a.replicas ? b : a), proposals[0]!);
    const [first] = errors;
    if (first && (!largest || largest.replicas < target.replicas.spec)) {
      conditions.set(
        "ScalingActive",
        false,
        first.reason,
        `the HPA was unable to compute the replica count: ${first.detail}`,
      );
      warn(
        "FailedComputeMetricsReplicas",
        `invalid metrics (${errors.length} invalid out of ${metrics.length}), first error is: ${first.message}`,
      );
      return { metrics: statuses };
    }
    conditions.set(
      "ScalingActive",
      true,
      "ValidMetricFound",
      `the HPA was able to successfully calculate a replica count from ${largest.name}`,
    );
    return { ...largest, metrics: statuses };
  }

  #selectPods(autoscaler: Autoscaler, selector: string): core.Pod[] | SelectorProblem {
    if (selector === "")
      return {
        reason: "InvalidSelector",
        message: "the HPA target's scale is missing a selector",
        event: { reason: "SelectorRequired", message: "selector is required" },
      };
    const { namespace } = autoscaler.metadata;
    const key = keyOf(autoscaler);
    let parsed: ReturnType<typeof parseLabelSelector>;
    try {
      parsed = parseLabelSelector(selector);
    } catch (error) {
      const message = `couldn't convert selector into a corresponding internal selector object: ${errorMessage(error)}`;
      return { reason: "InvalidSelector", message };
    }
    this.#selectors.set(key, namespace, parsed);
    const selected = selectObjects(this.#pods, namespace, parsed);
    const keys = [...new Set(selected.flatMap((pod) => this.#selectors.selecting(pod)))].sort();
    if (keys.length <= 1) return selected;
    const autoscalers = this.#ctx.gates.has("HPAAmbiguousSelectorMessage")
      ? `more than one HPA (e.g. [${keys.slice(0, 2).join(" ")}])`
      : `multiple HPAs: [${keys.join(" ")}]`;
    const message = `pods by selector ${selector} are controlled by ${autoscalers}`;
    return { reason: "AmbiguousSelector", message };
  }

  async #updateStatusIfNeeded(
    autoscaler: Autoscaler,
    status: autoscaling.HorizontalPodAutoscalerStatus,
    { conditions }: Conditions,
  ): Promise<void> {
    const next = { ...status, conditions: [...conditions] };
    if (deepEqual(next, autoscaler.status)) return;
    const write = updateStatus(horizontalPodAutoscalers, { ...autoscaler, status: next });
    try {
      await execute(this.#ctx.transport, this.#events, write);
    } catch (error) {
      const reference = referenceTo(autoscaler, horizontalPodAutoscalers);
      if (!isStaleWrite(error))
        this.#events.event(reference, "Warning", "FailedUpdateStatus", errorMessage(error));
      throw error;
    }
  }
}
