// The CRD controller: serves each CRD's kinds, updates its status, and deletes its objects when it
// is deleted.

import { deepEqual } from "../../api/equal.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionNames,
} from "../../api/gen/apiextensions/v1.ts";
import { resourceKinds } from "../../api/kinds/mod.ts";
import { apiVersion } from "../../api/object.ts";
import { crdNameInOtherGroup } from "../../api/rules/calico-groups.ts";
import { condition } from "../../api/rules/conditions.ts";
import { timestamp } from "../../api/rules/time.ts";
import { isConflict, isNotFound } from "../../api/status.ts";
import { logger } from "../../platform/log.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import { loopbackUser, type RequestContext } from "../model/request.ts";
import { mutableCopy } from "../registry/patch.ts";
import type { Registry, Resource } from "../registry/registry.ts";
import { servedView } from "../registry/view.ts";
import { update } from "../registry/write.ts";
import { callWebhook } from "../webhooks/client.ts";
import { deleteObjects, superviseDeletion } from "./cleanup.ts";
import { isCrdConditionTrue, statusOf, withCondition } from "./definition/status.ts";
import { sharesCalicoStorage, storageGroupOf, synthesizeV1Crd } from "./kind/calico.ts";
import type { SendReview } from "./kind/conversion.ts";
import { type CustomKind, kindsOf } from "./kind/kind.ts";

const log = logger("kube-apiserver");

/** The served kinds, and the CRD that they were built from. */
interface ServedCrd {
  readonly definition: CustomResourceDefinition;
  readonly kinds: readonly CustomKind[];
}

const loopbackContext: RequestContext = { user: loopbackUser, fieldManager: "kube-apiserver" };

/** Whether two revisions of a CRD yield the same served kinds. */
const isSame = (a: CustomResourceDefinition, b: CustomResourceDefinition): boolean =>
  a.metadata.uid === b.metadata.uid &&
  sharesCalicoStorage(a) === sharesCalicoStorage(b) &&
  deepEqual(a.status?.acceptedNames, b.status?.acceptedNames) &&
  (a.metadata.generation === b.metadata.generation || deepEqual(a.spec, b.spec)) &&
  // A CRD without served versions needs a hidden kind for cleanup when it is deleted.
  (a.spec.versions.some((v) => v.served) ||
    a.metadata.deletionTimestamp === b.metadata.deletionTimestamp);

const builtinCollections: ReadonlySet<string> = new Set(
  resourceKinds.map(({ collection }) => collection),
);

/** The retry backoff, in milliseconds. */
const retryBackoff = { initial: 1000, max: 60_000 };
/** The timeout of conversion webhooks. */
const CONVERSION_SECONDS = 30;

export class CrdController {
  readonly #registry: Registry;
  readonly #resource: Resource;
  readonly #served = new Map<string, ServedCrd>();
  /** The finalizer that keeps a CRD until its custom resources are deleted. */
  readonly #cleanupFinalizer: string;
  /** Serializes the syncs of each CRD. */
  readonly #syncs = new Map<string, Promise<void>>();
  /** The names that each CRD has been given, including those that its status does not show yet. */
  readonly #claimedNames = new Map<string, CustomResourceDefinitionNames | undefined>();
  readonly #failures = new Map<string, number>();
  /** The CRDs whose status is being written. Their kinds may be served already. */
  readonly #reporting = new Set<string>();
  readonly #cleaning = new Set<string>();
  readonly #unsubscribers: (() => void)[] = [];
  #stopped = false;
  /** The generation of the watch cache at which all CRDs were last found served. */
  #servedAt: number | undefined;

  #activeSteps = 0;

  constructor(registry: Registry) {
    this.#registry = registry;
    this.#resource = registry.resources.mustFind(
      "apiextensions.k8s.io",
      "v1",
      "customresourcedefinitions",
    );
    this.#cleanupFinalizer = this.#resource.strategy.cleanupFinalizer!;
  }

  /** Resolves when the kinds of all CRDs are served. The cache must be loaded. */
  async start(): Promise<void> {
    const { watchCache, storage } = this.#resource;
    this.#unsubscribers.push(watchCache.listen(({ entry }) => void this.#reconcile(entry.key)));
    const reconcileAll = () =>
      Promise.all(
        [...new Set([...this.#served.keys(), ...watchCache.all().map((e) => e.key)])].map((name) =>
          this.#reconcile(name),
        ),
      );
    this.#unsubscribers.push(storage.onReset(() => void reconcileAll()));
    await reconcileAll();
    // Syncing a Calico CRD can start a sync of the same kind in Calico's other API group. Wait for
    // those syncs too.
    await Promise.all(this.#syncs.values());
  }

  stop(): void {
    this.#stopped = true;
    for (const undo of this.#unsubscribers.splice(0)) undo();
  }

  /** A cleanup that only waits for finalizers does not count. */
  get isSyncing(): boolean {
    return this.#activeSteps > 0;
  }

  #counted<T>(step: Promise<T>): Promise<T> {
    this.#activeSteps++;
    return step.finally(() => this.#activeSteps--);
  }

  /**
   * Resolves when the cached generation of each CRD has been synced, and its status stored. Clients
   * update a CRD without a retry once discovery shows it.
   */
  async whenServed(): Promise<void> {
    const { generation } = this.#resource.watchCache;
    // Discovery asks once for each group, which would cost the square of their number.
    if (this.#servedAt === generation) return;
    let isComplete = true;
    const isBehind = (name: string): boolean => {
      if (this.#reporting.has(name)) return true;
      const cached = this.#find(name)?.metadata;
      const served = this.#served.get(name)?.definition.metadata;
      return cached?.uid !== served?.uid || cached?.generation !== served?.generation;
    };
    for (const name of this.#resource.watchCache.all().map(({ key }) => key)) {
      if (isBehind(name)) await (this.#syncs.get(name) ?? this.#reconcile(name));
      const counterpart = crdNameInOtherGroup(name);
      if (counterpart && !this.#served.has(counterpart)) await this.#syncs.get(counterpart);
      isComplete &&= !isBehind(name);
    }
    if (isComplete) this.#servedAt = generation;
  }

  #find(name: string): CustomResourceDefinition | undefined {
    const entry = this.#resource.watchCache.get(name);
    return entry && (servedView(this.#resource, entry).object as CustomResourceDefinition);
  }

  #reconcile(name: string): Promise<void> {
    const step = (this.#syncs.get(name) ?? Promise.resolve()).then(() =>
      this.#runWithRetry(name, () => this.#counted(this.#sync(name))),
    );
    this.#syncs.set(name, step);
    return step;
  }

  async #runWithRetry(name: string, work: () => Promise<void>): Promise<void> {
    try {
      if (!this.#stopped) await work();
      this.#failures.delete(name);
    } catch (error) {
      // The concurrent write triggers another sync.
      if (this.#stopped || isConflict(error) || isNotFound(error)) return;
      log.error("Failed to sync CustomResourceDefinition", error, { name });
      const failures = this.#failures.get(name) ?? 0;
      this.#failures.set(name, failures + 1);
      setTimeout(() => void this.#reconcile(name), backoffDelay(retryBackoff, failures)).unref?.();
    }
  }

  async #sync(name: string): Promise<void> {
    const definition = this.#find(name);
    const counterpart = crdNameInOtherGroup(name);
    if (!definition) {
      this.#claimedNames.delete(name);
      const source =
        counterpart && this.#served.has(counterpart) ? this.#find(counterpart) : undefined;
      const synthesized = source && synthesizeV1Crd(source);
      if (synthesized) return this.#serve(synthesized);
      const wasServed = this.#served.has(name);
      this.#stopServing(name);
      if (counterpart && wasServed) void this.#reconcile(counterpart);
      this.#resyncNameConflicts(name.slice(name.indexOf(".") + 1));
      return;
    }
    // Names that the CRD has already accepted cannot conflict.
    const groupCrds = deepEqual(definition.spec.names, definition.status?.acceptedNames)
      ? []
      : this.#rivalsOf(definition);
    const status = statusOf(definition, groupCrds, timestamp(this.#registry.now()));
    const next = { ...definition, status };
    this.#claimedNames.set(name, status.acceptedNames);
    if (status !== definition.status) this.#reporting.add(name);
    using _ = { [Symbol.dispose]: () => this.#reporting.delete(name) };
    // Serve the kinds before reporting Established.
    if (isCrdConditionTrue(next, "NamesAccepted") || isCrdConditionTrue(next, "Established"))
      await this.#serve(next);
    if (counterpart && !this.#find(counterpart)) void this.#reconcile(counterpart);
    if (status !== definition.status) {
      await this.#updateStatus(name, (current) => {
        const written = statusOf(current, this.#rivalsOf(current), timestamp(this.#registry.now()));
        this.#claimedNames.set(name, written.acceptedNames);
        return written;
      });
      if (
        definition.status?.acceptedNames?.plural &&
        !deepEqual(status.acceptedNames, definition.status.acceptedNames)
      )
        this.#resyncNameConflicts(definition.spec.group);
    }
    const { deletionTimestamp, finalizers } = definition.metadata;
    if (
      !deletionTimestamp ||
      !finalizers?.includes(this.#cleanupFinalizer) ||
      this.#cleaning.has(name)
    )
      return;
    // Clean up in the background, because it waits for the finalizers of the custom resources. The
    // CRD is served in the meantime.
    this.#cleaning.add(name);
    void this.#runWithRetry(name, () =>
      this.#cleanUp(name).finally(() => this.#cleaning.delete(name)),
    );
  }

  /** Resyncs the group's CRDs with name conflicts, since names may have been freed. */
  #resyncNameConflicts(group: string): void {
    for (const other of this.#crdsInGroup(group))
      if (!isCrdConditionTrue(other, "NamesAccepted")) void this.#reconcile(other.metadata.name!);
  }

  /** The CRDs of the same group. They are synced concurrently, so their claims count too. */
  #rivalsOf({ metadata, spec }: CustomResourceDefinition): CustomResourceDefinition[] {
    return this.#crdsInGroup(spec.group).flatMap((other) => {
      const acceptedNames = this.#claimedNames.get(other.metadata.name!);
      if (!acceptedNames || other.metadata.name === metadata.name) return [other];
      return [other, { ...other, status: { acceptedNames } }];
    });
  }

  #crdsInGroup(group: string): CustomResourceDefinition[] {
    // A name is PLURAL.GROUP.
    const entries = this.#resource.watchCache
      .all()
      .filter(({ key }) => key.slice(key.indexOf(".") + 1) === group);
    return entries.map(
      (entry) => servedView(this.#resource, entry).object as CustomResourceDefinition,
    );
  }

  async #updateStatus(
    name: string,
    make: (current: CustomResourceDefinition) => CustomResourceDefinition["status"],
    finalizers?: (before: readonly string[]) => string[],
  ): Promise<void> {
    const updating = update(
      this.#registry,
      this.#resource,
      loopbackContext,
      undefined,
      name,
      (current) => {
        const next = mutableCopy(current as CustomResourceDefinition);
        next.status = make(current as CustomResourceDefinition);
        if (finalizers) next.metadata.finalizers = finalizers(next.metadata.finalizers ?? []);
        return next;
      },
      // Skip the strategy's prepare step when changing finalizers, because it would restore the old
      // ones.
      { subresource: "status", ...(finalizers && { prepare: () => {} }) },
    );
    await this.#counted(updating);
  }

  async #serve(definition: CustomResourceDefinition): Promise<void> {
    const name = definition.metadata.name!;
    const before = this.#served.get(name);
    if (before && isSame(before.definition, definition)) return;
    const { resources } = this.#registry;
    const isTerminating = () => {
      const currentCrd = this.#find(name) ?? this.#find(crdNameInOtherGroup(name) ?? name);
      if (!currentCrd) return false;
      // After the cleanup, another finalizer can keep the CRD. An object created then would outlive it.
      const isDeleted = currentCrd.metadata.deletionTimestamp !== undefined;
      return isDeleted || isCrdConditionTrue(currentCrd, "Terminating");
    };
    const { uid, generation } = definition.metadata;
    const id = { kind: "CustomResourceDefinition", name, uid, generation } as const;
    const { webhookFailures } = this.#registry.metrics.admission;
    const sendReview: SendReview = async ({ clientConfig }, review) => {
      try {
        const answer = await callWebhook(resources, clientConfig!, review, CONVERSION_SECONDS);
        webhookFailures.answered(id);
        return answer;
      } catch (error) {
        webhookFailures.failed(id, error as Error);
        throw error;
      }
    };
    const builtinVersions = new Set(
      resourceKinds
        .filter((kind) => !kind.virtual && !resources.disabled.has(kind))
        .map((kind) => apiVersion(kind)),
    );
    const kinds = kindsOf(definition, {
      isTerminating,
      sendReview: resources.isOffline ? undefined : sendReview,
      gates: this.#registry.gates,
    }).filter(({ info }) => {
      const existing = resources.find(info.group, info.version, info.plural);
      // A CRD must not replace a built-in kind, nor reach its objects through another version.
      if (builtinCollections.has(info.collection)) return false;
      // Upstream's handler of a built-in group version answers for all resources below it.
      if (builtinVersions.has(apiVersion(info))) return false;
      return !existing || (before?.kinds.some((k) => k.info === existing.info) ?? false);
    });
    await Promise.all(kinds.map(({ info, strategy }) => resources.add(info, strategy)));
    this.#served.set(name, { definition, kinds });
    for (const { info } of before?.kinds ?? [])
      if (!kinds.some((k) => k.info.version === info.version)) resources.remove(info);
  }

  #stopServing(name: string): void {
    for (const { info } of this.#served.get(name)?.kinds ?? [])
      this.#registry.resources.remove(info);
    this.#served.delete(name);
  }

  async #cleanUp(name: string): Promise<void> {
    const [kind] = this.#served.get(name)?.kinds ?? [];
    const setTerminating = (
      status: "True" | "False",
      reason: string,
      message: string,
      finalizers?: (before: readonly string[]) => string[],
    ) =>
      this.#updateStatus(
        name,
        ({ status: current = {} }) => ({
          ...current,
          conditions: withCondition(
            current.conditions ?? [],
            { type: "Terminating", status, reason, message },
            timestamp(this.#registry.now()),
          ),
        }),
        finalizers,
      );
    const removeFinalizer = (before: readonly string[]) =>
      before.filter((f) => f !== this.#cleanupFinalizer);
    if (!kind)
      return setTerminating(
        "False",
        "NeverEstablished",
        "resource was never established",
        removeFinalizer,
      );
    const { info } = kind;
    const definition = this.#find(name);
    const counterpart = this.#find(crdNameInOtherGroup(name) ?? name);
    // If two CRDs share their stored objects, the objects are deleted only when both CRDs are
    // deleted.
    if (
      definition &&
      counterpart &&
      !counterpart.metadata.deletionTimestamp &&
      storageGroupOf(counterpart) === storageGroupOf(definition)
    )
      return setTerminating(
        "False",
        "InstancesShared",
        `the instances are kept for ${counterpart.metadata.name}`,
        removeFinalizer,
      );
    const before = condition(
      { status: { conditions: definition?.status?.conditions ?? [] } },
      "Terminating",
    );
    // Each status write starts another attempt, so a retry must not change the reason back.
    if (!/^InstanceDeletion(InProgress|Failed|Check)$/.test(before?.reason ?? ""))
      await setTerminating(
        "True",
        "InstanceDeletionInProgress",
        "CustomResource deletion is in progress",
      );
    const resource = this.#registry.resources.mustFind(info.group, info.version, info.plural);
    const deletion = deleteObjects(this.#registry, resource, () => this.#stopped);
    await superviseDeletion(deletion, async (reason, message) => {
      if (!this.#stopped && reason !== before?.reason)
        await setTerminating("True", reason, message);
    });
    if (this.#stopped) return;
    await setTerminating(
      "False",
      "InstanceDeletionCompleted",
      "removed all instances",
      removeFinalizer,
    );
  }
}
