// The context that every controller receives, and the execution of its writes.

import type { FeatureGates } from "../../api/features/gates.ts";
import type { KubeObject } from "../../api/object.ts";
import { ignoreNotFound, isAlreadyExists, isNotFound, isReason } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { InformerFactory } from "../../client/informer.ts";
import type { Collection } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import {
  defaultLimiter,
  isStaleWrite,
  type QueueMetrics,
  type QueueOptions,
} from "../../client/workqueue.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import type { ClaimResult } from "./controller-ref-manager.ts";
import { Failures } from "./failures.ts";
import type { ControllerMetrics } from "./metrics.ts";
import type { Write } from "./write.ts";

export interface Controller {
  /** Starts the workers. The informers have synced by then. */
  start(): void;
  stop(): Promise<void>;
}

export interface ControllerContext {
  readonly transport: ApiTransport;
  readonly informers: Pick<InformerFactory, "for" | "has" | "drop">;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics?: QueueMetrics;
  readonly controllerMetrics?: ControllerMetrics;
  readonly gates: FeatureGates;
  /** The event recorder of one controller, by upstream's component name. */
  events(component: string): EventSink;
}

/** Whether a write failed only because the cache was stale. */
export const isRace = (error: unknown): boolean => isStaleWrite(error) || isAlreadyExists(error);

/**
 * @param maxRetryDelay the longest wait after a failure, in milliseconds, if upstream retries
 *   sooner than every 1000 s
 */
export const queueOptions = (
  { clock, log, metrics }: ControllerContext,
  workers: number,
  maxRetryDelay?: number,
): QueueOptions => ({
  workers,
  limiter: defaultLimiter(clock, maxRetryDelay),
  clock,
  log,
  metrics,
  isRace,
});

/** The field manager that is recorded in managedFields for the controllers' writes. */
export const FIELD_MANAGER = "kube-controller-manager";
const writeOptions = { fieldManager: FIELD_MANAGER };

/**
 * Executes one write. Deleting a missing object succeeds. Throws StatusError if the API server
 * rejects the write.
 */
export async function execute(
  transport: ApiTransport,
  events: EventSink,
  write: Write,
): Promise<KubeObject | undefined> {
  switch (write.op) {
    case "create":
      return transport.create(
        { ...write.collection, namespace: write.object.metadata.namespace },
        write.object,
        writeOptions,
      );
    case "update":
      return transport.update(
        targetOf(write.collection, write.object, write.subresource),
        write.object,
        writeOptions,
      );
    case "patch":
      return transport.patch(
        targetOf(write.collection, write.target, write.subresource),
        write.type,
        write.patch,
        writeOptions,
      );
    case "apply":
      return transport.patch(
        targetOf(write.collection, write.object, write.subresource),
        "apply",
        write.object,
        { fieldManager: write.manager, force: true },
      );
    case "delete":
      await transport
        .delete(targetOf(write.collection, write.target), write.options)
        .catch(ignoreNotFound);
      return undefined;
    case "event":
      events.event(
        referenceTo(write.target, write.collection),
        write.type,
        write.reason,
        write.message,
        write.details,
      );
      return undefined;
  }
}

/** Executes writes in order, and stops at the first error. */
export async function executeAll(
  transport: ApiTransport,
  events: EventSink,
  writes: readonly Write[],
): Promise<void> {
  for (const write of writes) await execute(transport, events, write);
}

/** Executes writes that do not depend on each other. Throws the first error after trying all. */
export async function executeEach(
  transport: ApiTransport,
  events: EventSink,
  writes: readonly Write[],
): Promise<void> {
  const failures = new Failures();
  for (const write of writes) await failures.attempt(() => execute(transport, events, write));
  failures.throwFirst();
}

/**
 * Throws if the live owner is gone or being deleted. A stale cache could otherwise let it adopt
 * objects.
 */
export async function recheckDeletionTimestamp<T extends KubeObject>(
  transport: ApiTransport,
  collection: Collection<T>,
  owner: T,
): Promise<void> {
  const { group, version, resource, kind } = collection;
  const { namespace, name = "", uid } = owner.metadata;
  const fresh = await transport.get({ group, version, resource, namespace, name });
  if (fresh.metadata.uid !== uid || fresh.metadata.deletionTimestamp)
    throw new Error(
      `${kind} ${namespace}/${name} is gone or being deleted, it can't adopt anything`,
    );
}

/**
 * Executes the adoptions and releases of `claimObjects`. A missing or replaced object needs no
 * release.
 * @returns The adopted objects as stored, by UID.
 */
export async function adoptAndRelease<T extends KubeObject>(
  transport: ApiTransport,
  events: EventSink,
  claimed: ClaimResult<T>,
): Promise<Map<string, T>> {
  const adopted = new Map<string, T>();
  const failures = new Failures();
  for (const write of claimed.adopt) {
    const child = await failures.attempt(() => execute(transport, events, write));
    if (child) adopted.set(child.metadata.uid ?? "", child as T);
  }
  for (const write of claimed.release) {
    try {
      await execute(transport, events, write);
    } catch (error) {
      if (!isNotFound(error) && !isReason(error, "Invalid")) failures.add(error);
    }
  }
  failures.throwFirst();
  return adopted;
}

function targetOf(collection: Write["collection"], object: KubeObject, subresource?: string) {
  return {
    group: collection.group,
    version: collection.version,
    resource: collection.resource,
    ...(object.metadata.namespace ? { namespace: object.metadata.namespace } : {}),
    name: object.metadata.name ?? "",
    ...(subresource ? { subresource } : {}),
  };
}
