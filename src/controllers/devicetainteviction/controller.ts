// Evicts the pods whose devices have NoExecute taints, and reports its progress in
// DeviceTaintRules.

import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { apiVersion } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { ruleSelects } from "../../api/rules/device-taints.ts";
import { disruptionTarget } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import { isNotFound } from "../../api/status.ts";
import type { EventSink } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { keyOf, pods, resourceClaims, resourceSlices } from "../../client/resources.ts";
import { taintRulesIn } from "../../client/served-versions.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  executeAll,
  queueOptions,
} from "../framework/context.ts";
import { event, patch, remove } from "../framework/write.ts";
import {
  allocationResults,
  currentDevices,
  type DeviceListers,
  evictionInProgressCondition,
  evictionOf,
  type RuleImpact,
} from "./core.ts";

const NAME = "device-taint-eviction-controller";
const CONDITION = "EvictionInProgress";
/** Milliseconds between two updates of a rule's status. */
const STATUS_PERIOD = 10_000;
const BY_POOL = "device pool";
const BY_CONSUMER = "consumer";

const poolOf = ({ spec }: resource.ResourceSlice): string => `${spec.driver}/${spec.pool.name}`;

export const deviceTaintEviction = (ctx: ControllerContext, workers: number): Controller =>
  new DeviceTaintEviction(ctx, workers);

class DeviceTaintEviction implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #pods: Informer<core.Pod>;
  readonly #claims: Informer<resource.ResourceClaim>;
  readonly #slices: Informer<resource.ResourceSlice>;
  readonly #rules: Informer<resource.DeviceTaintRule> | undefined;
  readonly #podQueue: WorkQueue;
  readonly #ruleQueue: WorkQueue;
  /**
   * Each pod's state by UID, kept until it is deleted: the cache may still show an evicted pod as
   * running.
   */
  readonly #states = new Map<string, "pending" | "evicted">();
  /** The number of pods evicted because of each rule, by rule UID. */
  readonly #evicted = new Map<string, number>();

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#events = ctx.events(NAME);
    this.#podQueue = new WorkQueue(
      "device_taint_eviction",
      (key) => this.#syncPod(key),
      queueOptions(ctx, workers),
    );
    this.#ruleQueue = new WorkQueue(
      "device_taint_rule",
      (name) => this.#syncRule(name),
      queueOptions(ctx, 1),
    );
    this.#pods = ctx.informers.for(pods);
    this.#slices = ctx.informers.for(resourceSlices).addIndex(BY_POOL, (slice) => [poolOf(slice)]);
    this.#claims = ctx.informers
      .for(resourceClaims)
      .addIndex(BY_POOL, (claim) =>
        allocationResults(claim).map(({ driver, pool }) => `${driver}/${pool}`),
      )
      .addIndex(BY_CONSUMER, ({ status }) => (status?.reservedFor ?? []).map(({ uid }) => uid));
    const rules = taintRulesIn(ctx.gates);
    this.#rules = rules && ctx.informers.for(rules);

    const handlePod = (pod: core.Pod): void => {
      if (
        pod.spec.nodeName &&
        this.#claims.lister.byIndex(BY_CONSUMER, pod.metadata.uid!).length > 0
      )
        this.#podQueue.add(keyOf(pod));
    };
    const handleClaim = ({ metadata, status }: resource.ResourceClaim): void => {
      for (const { name } of status?.reservedFor ?? [])
        this.#podQueue.add(`${metadata.namespace}/${name}`);
    };
    const handleSlice = (slice: resource.ResourceSlice): void =>
      this.#claims.lister.byIndex(BY_POOL, poolOf(slice)).forEach(handleClaim);
    const handleRule = (rule: resource.DeviceTaintRule): void => {
      this.#claims.lister.list().forEach(handleClaim);
      this.#ruleQueue.add(keyOf(rule));
    };
    this.#pods.on({
      add: handlePod,
      update: (before, pod) => before.spec.nodeName !== pod.spec.nodeName && handlePod(pod),
      delete: ({ metadata }) => void this.#states.delete(metadata.uid!),
    });
    this.#claims.on({
      add: handleClaim,
      update: (before, claim) => [before, claim].forEach(handleClaim),
      delete: handleClaim,
    });
    this.#slices.on({
      add: handleSlice,
      update: (_, slice) => handleSlice(slice),
      delete: handleSlice,
    });
    this.#rules?.on({
      add: handleRule,
      update: (before, rule) =>
        before.metadata.generation !== rule.metadata.generation && handleRule(rule),
      delete: (rule) => {
        this.#evicted.delete(rule.metadata.uid!);
        handleRule(rule);
      },
    });
  }

  start(): void {
    this.#podQueue.start();
    this.#ruleQueue.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#podQueue.stop(), this.#ruleQueue.stop()]);
  }

  #devices(rules: readonly resource.DeviceTaintRule[]): DeviceListers {
    const evictsForExtendedResources = this.#ctx.gates.has("EvictForExtendedResources");
    return {
      rules,
      // Ignore claims in other namespaces: a client that can write a claim's status could put any
      // pod's UID in reservedFor.
      claimsOf: ({ metadata, status }) =>
        this.#claims.lister
          .byIndex(BY_CONSUMER, metadata.uid!)
          .filter((claim) => claim.metadata.namespace === metadata.namespace)
          .filter(
            (claim) =>
              evictsForExtendedResources ||
              claim.metadata.name !== status?.extendedResourceClaimStatus?.resourceClaimName,
          ),
      slicesOf: (driver, pool) => this.#slices.lister.byIndex(BY_POOL, `${driver}/${pool}`),
    };
  }

  async #syncPod(key: string): Promise<Outcome> {
    const { transport, clock } = this.#ctx;
    const pod = this.#pods.lister.get(key);
    const uid = pod?.metadata.uid ?? "";
    if (!pod || this.#states.get(uid) === "evicted") return;
    const evictionEvent = (message: string) =>
      event(pods, pod, "Normal", "DeviceTaintManagerEviction", message);
    const eviction = evictionOf(
      pod,
      this.#devices(this.#rules?.lister.list() ?? []),
      this.#ctx.gates,
    );
    if (!eviction)
      return this.#states.delete(uid)
        ? void (await executeAll(transport, this.#events, [evictionEvent("Cancelling deletion")]))
        : undefined;
    for (const rule of eviction.rules) this.#ruleQueue.addAfter(keyOf(rule), STATUS_PERIOD);
    this.#states.set(uid, "pending");
    if (eviction.at > clock.now()) return { requeueAfter: eviction.at - clock.now() };
    const target = disruptionTarget(
      pod,
      "DeletionByDeviceTaintManager",
      "Device Taint manager: deleting due to NoExecute taint",
      clock.now(),
    );
    const status = { conditions: [{ ...target, observedGeneration: undefined }] };
    try {
      const addCondition = patch(pods, pod, "strategic", { metadata: { uid }, status }, "status");
      await executeAll(transport, this.#events, [
        evictionEvent("Marking for deletion"),
        addCondition,
        remove(pods, pod, { preconditions: { uid } }),
      ]);
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return;
    }
    if (this.#states.has(uid)) this.#states.set(uid, "evicted");
    for (const { metadata } of eviction.rules)
      this.#evicted.set(metadata.uid!, (this.#evicted.get(metadata.uid!) ?? 0) + 1);
  }

  async #syncRule(name: string): Promise<Outcome> {
    const rule = this.#rules?.lister.get(name);
    if (!rule) return;
    const { uid, generation } = rule.metadata;
    const { effect } = rule.spec.taint;
    const now = this.#ctx.clock.now();
    const before = condition(rule, CONDITION);
    const isCurrent = before !== undefined && before.observedGeneration === generation;
    if (isCurrent && effect !== "NoExecute") return;
    const wait = isCurrent ? Date.parse(before.lastTransitionTime) + STATUS_PERIOD - now : 0;
    if (wait > 0) return { requeueAfter: wait };
    const next = evictionInProgressCondition(effect, this.#impactOf(rule));
    if (!isCurrent || before.reason !== next.reason || (before.message ?? "") !== next.message) {
      const conditions = [
        {
          type: CONDITION,
          ...next,
          observedGeneration: generation,
          lastTransitionTime: timestamp(now),
        },
      ];
      const rules = taintRulesIn(this.#ctx.gates)!;
      const body = {
        apiVersion: apiVersion(rules),
        kind: rules.kind,
        metadata: { name, uid },
        status: { conditions },
      };
      await this.#ctx.transport.patch({ ...rules, name, subresource: "status" }, "apply", body, {
        fieldManager: NAME,
        force: true,
      });
    }
    // Pods that are pending eviction may also be deleted for other reasons.
    return next.status === "True" ? { requeueAfter: STATUS_PERIOD } : undefined;
  }

  #impactOf(rule: resource.DeviceTaintRule): RuleImpact {
    const devicesWithNoExecute = this.#devices([
      { ...rule, spec: { ...rule.spec, taint: { ...rule.spec.taint, effect: "NoExecute" } } },
    ]);
    const published = [...Map.groupBy(this.#slices.lister.list(), poolOf).values()].flatMap(
      (slices) =>
        currentDevices(slices).map(({ name }) => ({
          driver: slices[0]!.spec.driver,
          pool: slices[0]!.spec.pool.name,
          device: name,
        })),
    );
    const countSelected = (devices: readonly Parameters<typeof ruleSelects>[1][]): number =>
      devices.filter((device) => ruleSelects(rule, device)).length;
    return {
      publishedDevices: countSelected(published),
      allocatedDevices: countSelected(this.#claims.lister.list().flatMap(allocationResults)),
      pods: this.#pods.lister
        .list()
        .filter((pod) => evictionOf(pod, devicesWithNoExecute, this.#ctx.gates)?.rules.length),
      evicted: this.#evicted.get(rule.metadata.uid!) ?? 0,
    };
  }
}
