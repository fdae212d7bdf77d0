// Registers local APIServices for built-in group versions and CRDs.

import { priorities } from "../../api/discovery/priorities.ts";
import { crdPriority, type Priority } from "../../api/discovery/remote-discovery.ts";
import { deepEqual } from "../../api/equal.ts";
import type * as apiextensions from "../../api/gen/apiextensions/v1.ts";
import type * as apiregistration from "../../api/gen/apiregistration/v1.ts";
import { resourceKinds } from "../../api/kinds/mod.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import type { KubeObject } from "../../api/object.ts";
import { timestamp } from "../../api/rules/time.ts";
import { isAlreadyExists, isConflict, isNotFound } from "../../api/status.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import { logger } from "../../platform/log.ts";
import type { MutableObject } from "../model/object.ts";
import { loopbackUser, type RequestContext } from "../model/request.ts";
import { remove } from "../registry/delete.ts";
import { mutableCopy } from "../registry/patch.ts";
import type { Registry, Resource } from "../registry/registry.ts";
import { create, update } from "../registry/write.ts";
import { localAvailability, withAvailable } from "./availability.ts";

/** Marks an APIService that the server syncs at startup ("onstart") or continuously ("true"). */
const AUTOMANAGED_LABEL = "kube-aggregator.kubernetes.io/automanaged";
/** In milliseconds. */
const UNREADABLE_RETRY_INTERVAL = 1000;
const loopbackContext: RequestContext = { user: loopbackUser, fieldManager: "kube-apiserver" };

const localService = (
  group: string,
  version: string,
  syncMode: "onstart" | "true",
  priority: { group: number; version: number },
) => ({
  apiVersion: "apiregistration.k8s.io/v1",
  kind: "APIService",
  metadata: { name: `${version}.${group}`, labels: { [AUTOMANAGED_LABEL]: syncMode } },
  spec: { group, version, groupPriorityMinimum: priority.group, versionPriority: priority.version },
});

/** The APIServices of the built-in group versions. */
export function builtinServices(now: number, disabledKinds: ReadonlySet<Kind>): KubeObject[] {
  const served = new Set(
    resourceKinds.flatMap((kind) =>
      disabledKinds.has(kind) ? [] : [`${kind.group}/${kind.version}`],
    ),
  );
  const status = { conditions: withAvailable([], localAvailability, timestamp(now)) };
  return Object.entries(priorities).flatMap(([name, { group, versions }]) =>
    Object.entries(versions)
      .filter(([v]) => served.has(`${name}/${v}`))
      .map(([v, version]) => ({ ...localService(name, v, "onstart", { group, version }), status })),
  );
}

/** Whether an API server registered this APIService for one of its built-in group versions. */
export const isBuiltinService = (object: KubeObject | undefined): boolean =>
  object?.metadata.labels?.[AUTOMANAGED_LABEL] === "onstart" &&
  !(object as apiregistration.APIService).spec?.service;

/** The priorities of a local APIService, unless the server keeps them at those of CRDs. */
export function localPriorityOf(object: KubeObject | undefined): Priority | undefined {
  const { spec } = (object as apiregistration.APIService | undefined) ?? {};
  if (!spec || spec.service || isManaged(object!)) return undefined;
  return { group: spec.groupPriorityMinimum, version: spec.versionPriority };
}

export class AutoRegisterController {
  readonly #registry: Registry;
  readonly #services: Resource;
  readonly #crds: Resource;
  readonly #queue: WorkQueue;
  readonly #unsubscribers: (() => void)[] = [];

  constructor(registry: Registry) {
    this.#registry = registry;
    this.#services = registry.resources.mustFind("apiregistration.k8s.io", "v1", "apiservices");
    this.#crds = registry.resources.mustFind(
      "apiextensions.k8s.io",
      "v1",
      "customresourcedefinitions",
    );
    this.#queue = new WorkQueue("autoregister", (name) => this.#reconcile(name), {
      log: logger("kube-apiserver"),
      metrics: registry.metrics.queues,
    });
  }

  /** The cache must be loaded. */
  start(): void {
    const enqueue = (object: KubeObject | undefined) => {
      const { group, versions = [] } =
        (object as apiextensions.CustomResourceDefinition | undefined)?.spec ?? {};
      for (const { name } of versions) this.#queue.add(`${name}.${group}`);
    };
    const enqueueAll = () => {
      for (const { object } of this.#crds.watchCache.all()) enqueue(object);
      for (const { key, object } of this.#services.watchCache.all())
        if (isManaged(object)) this.#queue.add(key);
    };
    this.#unsubscribers.push(
      this.#crds.watchCache.listen(({ entry, before }) => {
        enqueue(before?.object);
        enqueue(entry.object);
      }),
      this.#services.watchCache.listen(({ entry: { key } }) => this.#queue.add(key)),
      this.#crds.storage.onReset(enqueueAll),
    );
    enqueueAll();
    this.#queue.start();
  }

  async stop(): Promise<void> {
    for (const undo of this.#unsubscribers.splice(0)) undo();
    await this.#queue.stop();
  }

  #isServed(group: string, version: string): boolean {
    return this.#crds.watchCache.all().some(({ object }) => {
      const { spec } = object as apiextensions.CustomResourceDefinition;
      return spec.group === group && spec.versions?.some((v) => v.name === version && v.served);
    });
  }

  /** The APIService of a CRD stays local for as long as it has the label. */
  async #restoreSpec(found: apiregistration.APIService, spec: object): Promise<void> {
    if (deepEqual(found.spec, spec)) return;
    const restored = { ...mutableCopy(found), spec } as MutableObject;
    const { name = "" } = found.metadata;
    await update(this.#registry, this.#services, loopbackContext, undefined, name, () => restored);
  }

  async #reconcile(name: string): Promise<Outcome> {
    const at = name.indexOf(".");
    const [version, group] = [name.slice(0, at), name.slice(at + 1)];
    const found = this.#services.watchCache.get(name)?.object as
      | apiregistration.APIService
      | undefined;
    const isServed = this.#isServed(group, version);
    const isStale = !isServed && found && isManaged(found);
    // A CRD that cannot be read may serve this version.
    if (isStale && this.#crds.watchCache.unreadable.size > 0)
      return { requeueAfter: UNREADABLE_RETRY_INTERVAL };
    const desired = localService(group, version, "true", crdPriority);
    try {
      if (isServed && found?.metadata.labels?.[AUTOMANAGED_LABEL] === "true")
        await this.#restoreSpec(found, desired.spec);
      else if (isServed && !found)
        await create(
          this.#registry,
          this.#services,
          loopbackContext,
          undefined,
          desired as unknown as MutableObject,
        );
      else if (isStale)
        await remove(this.#registry, this.#services, loopbackContext, undefined, name, {
          preconditions: {
            uid: found.metadata.uid,
            resourceVersion: found.metadata.resourceVersion,
          },
        });
    } catch (error) {
      // Another API server has made the same change.
      if (!isAlreadyExists(error) && !isConflict(error) && !isNotFound(error)) throw error;
    }
  }
}

const isManaged = (object: KubeObject): boolean =>
  object.metadata.labels?.[AUTOMANAGED_LABEL] === "true";
