// The generic DELETE: grace periods, finalizers and propagation
// (k8s.io/apiserver/pkg/registry/rest/delete.go and .../generic/registry/store.go).

import { addSeconds, timestamp } from "../../api/rules/time.ts";
import { invalid, notFound, StatusError } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import type { ListOptions } from "../../client/transport.ts";
import type { MutableObject, Stored } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import { apiServerOptions } from "../model/settings.ts";
import { Entry } from "../storage/entry.ts";
import { mayHaveBeenApplied } from "../storage/errors.ts";
import { objectKey } from "../storage/keys.ts";
import type { UpdateAction } from "../storage/storage.ts";
import { INEXACT_INTEGER } from "./body.ts";
import { checkPreconditions, type Preconditions } from "./preconditions.ts";
import { groupResourceOf, type ListResult, list } from "./read.ts";
import {
  type AdmissionRequest,
  allocationHookOf,
  type Registry,
  type Resource,
} from "./registry.ts";
import type { Shard } from "./shards.ts";
import { loadServedView } from "./view.ts";
import { convertForStorage, inStrategyVersion } from "./write.ts";
import { WriteAttempt } from "./write-attempt.ts";

export interface DeleteOptions {
  gracePeriodSeconds?: number;
  propagationPolicy?: string;
  /** The older form of propagationPolicy. */
  orphanDependents?: boolean;
  preconditions?: Preconditions;
  dryRun?: readonly string[];
  ignoreStoreReadErrorWithClusterBreakingPotential?: boolean;
}

const ORPHAN = "orphan";
const FOREGROUND = "foregroundDeletion";
const policies = ["Foreground", "Background", "Orphan"];

/** The only valid value is "All". */
export function checkDryRun(values: readonly string[] | undefined, errors: ErrorList): void {
  if (values?.some((v) => v !== "All")) errors.notSupported("dryRun", values, ["All"]);
}

export function checkDeleteOptions({
  orphanDependents,
  propagationPolicy,
  dryRun,
  gracePeriodSeconds = 0,
}: DeleteOptions): void {
  const errors = new ErrorList();
  // It is stored in the object, and a query's decoder has clamped a larger one to this value.
  if (Math.abs(gracePeriodSeconds) >= Number.MAX_SAFE_INTEGER)
    errors.forbidden("gracePeriodSeconds", INEXACT_INTEGER);
  if (orphanDependents !== undefined && propagationPolicy !== undefined)
    errors.invalid(
      "propagationPolicy",
      propagationPolicy,
      "orphanDependents and deletionPropagation cannot be both set",
    );
  if (propagationPolicy !== undefined && !policies.includes(propagationPolicy))
    errors.notSupported("propagationPolicy", propagationPolicy, [...policies, "nil"], true);
  checkDryRun(dryRun, errors);
  if (errors.list.length)
    throw invalid({ group: "meta.k8s.io", kind: "DeleteOptions" }, "", errors.list);
}

/** Applies the dryRun of DeleteOptions to the request context. */
const withDryRun = (context: RequestContext, { dryRun }: DeleteOptions): RequestContext =>
  dryRun?.length && !context.dryRun ? { ...context, dryRun: true } : context;

/** The request's propagation policy, if it sets one. */
const requestedPolicy = ({
  propagationPolicy,
  orphanDependents,
}: DeleteOptions): string | undefined =>
  propagationPolicy ??
  (orphanDependents === undefined ? undefined : orphanDependents ? "Orphan" : "Background");

/**
 * Returns the object's finalizers after this delete request, with `orphan` or `foregroundDeletion`
 * set by the propagation policy.
 */
function finalizersFor(
  { info, strategy }: Resource,
  object: Stored,
  options: DeleteOptions,
  { resources }: Registry,
): readonly string[] {
  const { finalizers: before = [], deletionTimestamp } = object.metadata;
  const { cleanupFinalizer } = strategy;
  // As upstream, the first deletion of a CRD ignores the policy.
  if (cleanupFinalizer && !deletionTimestamp)
    return before.includes(cleanupFinalizer) ? before : [...before, cleanupFinalizer];
  if (resources.settings?.enableGarbageCollector === false) return before;
  const hasGcFinalizer = before.some((f) => f === ORPHAN || f === FOREGROUND);
  const policy =
    info.defaultPropagationPolicy === "None"
      ? "Background"
      : (requestedPolicy(options) ?? (hasGcFinalizer ? undefined : info.defaultPropagationPolicy));
  if (policy === undefined) return before;
  const rest = before.filter((f) => f !== ORPHAN && f !== FOREGROUND);
  const gcFinalizer =
    policy === "Orphan" ? ORPHAN : policy === "Foreground" ? FOREGROUND : undefined;
  if (!gcFinalizer) return rest.length === before.length ? before : rest;
  return before.includes(gcFinalizer) && rest.length === before.length - 1
    ? before
    : [...rest, gcFinalizer];
}

type Step = "gone" | "unchanged" | MutableObject;

/** Computes the effect of a delete request on an object. */
function deletionStep(
  resource: Resource,
  object: Stored,
  options: DeleteOptions,
  registry: Registry,
): Step {
  const now = registry.now();
  const { strategy } = resource;
  const meta = object.metadata;
  const finalizers = finalizersFor(resource, object, options, registry);
  const isBlocked = strategy.blocksDeletion?.(object) ?? false;
  if (meta.deletionTimestamp && isBlocked) return "unchanged";
  const mustWait = finalizers.length > 0 || isBlocked;
  const before = meta.deletionGracePeriodSeconds ?? 0;
  let deletionTime: number;
  let period: number;
  if (!meta.deletionTimestamp) {
    if (!mustWait && !strategy.gracePeriod) return "gone";
    // No decoder has checked the options of gRPC and in-process calls.
    period = Math.trunc(strategy.gracePeriod?.(object, options.gracePeriodSeconds) ?? 0);
    deletionTime = addSeconds(now, period);
  } else if (before > 0) {
    // The grace period of a terminating object can only be shortened, and its deletionTimestamp
    // never moves into the past.
    const { gracePeriodSeconds: requested = before } = options;
    period = requested < 0 ? 1 : Math.trunc(requested);
    if (period >= before) return "unchanged";
    deletionTime = addSeconds(addSeconds(Date.parse(meta.deletionTimestamp), -before), period);
    if (deletionTime < now) [deletionTime, period] = [now, Math.min(period, 1)];
  } else {
    if (!mustWait) return "gone";
    [deletionTime, period] = [Date.parse(meta.deletionTimestamp), 0];
  }
  if (
    meta.deletionTimestamp &&
    period === meta.deletionGracePeriodSeconds &&
    finalizers === meta.finalizers
  )
    return "unchanged";
  const next: MutableObject = { ...object, metadata: { ...meta } } as MutableObject;
  next.metadata.deletionTimestamp = timestamp(deletionTime);
  next.metadata.deletionGracePeriodSeconds = period;
  if (finalizers.length) next.metadata.finalizers = [...finalizers];
  else delete next.metadata.finalizers;
  if (!meta.deletionTimestamp && meta.generation) next.metadata.generation = meta.generation + 1;
  if (!meta.deletionTimestamp) strategy.markDeleted?.(next);
  return next;
}

/**
 * Whether a pod that was just marked as deleted can be removed now, because it has no grace period
 * and no finalizers.
 */
const canDeleteImmediately = ({ strategy }: Resource, { object: { metadata } }: Entry): boolean =>
  strategy.gracePeriod !== undefined &&
  metadata.deletionGracePeriodSeconds === 0 &&
  !metadata.finalizers?.length;

/**
 * Deletes an object after a first write set its deletionTimestamp. Operators rely on that MODIFIED
 * event, which upstream sends too.
 */
async function removeMarked(
  { storage, watchCache }: Resource,
  context: RequestContext,
  marked: Entry,
): Promise<Entry> {
  if (context.dryRun) return marked;
  // Compare the UID, because the object may have been deleted and recreated with the same name in
  // the meantime.
  const { entry, deleted } = await storage.updateAs(context, watchCache, marked.key, (current) =>
    current?.object.metadata.uid === marked.object.metadata.uid ? { delete: true } : { keep: true },
  );
  return deleted ? entry! : marked;
}

export interface DeleteResult {
  entry: Entry;
  /** False if the object still waits for a grace period or finalizers. */
  deletedImmediately: boolean;
  /** Set if the stored object could not be decrypted or decoded, so only its name is known. */
  unreadable?: true;
}

export async function remove(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  name: string,
  options: DeleteOptions = {},
): Promise<DeleteResult> {
  checkDeleteOptions(options);
  context = withDryRun(context, options);
  const { admission } = registry;
  const { info, storage, watchCache } = resource;
  if (resource.info.orphansWarning && requestedPolicy(options) === undefined)
    context.warn?.(resource.info.orphansWarning);
  let dryRunResult: DeleteResult | undefined;
  const hook = allocationHookOf(registry, resource);
  let attempt = new WriteAttempt();
  const change = async (current: Entry | undefined): Promise<UpdateAction> => {
    await attempt.finish(false);
    attempt = new WriteAttempt();
    if (!current) throw notFound(groupResourceOf(resource), name);
    const old = (await inStrategyVersion(resource, current)) as Stored;
    resource.strategy.checkDelete?.(old);
    const operation = info.group === "" && info.kind === "Namespace" ? "deleteNamespace" : "delete";
    const at = { resource, context, namespace, name };
    checkPreconditions(operation, at, options.preconditions, old.metadata);
    const request: AdmissionRequest = {
      operation: "delete",
      kind: info,
      resource,
      object: old as MutableObject,
      old,
      deleteOptions: options,
      context,
      gates: registry.gates,
      attempt,
    };
    await admission.admit(request);
    await admission.validate(request);
    const step = deletionStep(resource, old, options, registry);
    dryRunResult =
      step === "gone" || step === "unchanged"
        ? { entry: current, deletedImmediately: step === "gone" }
        : {
            entry: new Entry(
              current.key,
              current.revision,
              await convertForStorage(resource, step, registry.gates),
            ),
            deletedImmediately: false,
          };
    if (context.dryRun || step === "unchanged") return { keep: true };
    if (step === "gone") {
      const reservation = await hook?.delete?.(old);
      if (reservation) attempt.onFinish((stored) => reservation.settle(stored));
      return { delete: true, txnPart: reservation?.txnPart };
    }
    const next = { ...step, metadata: { ...step.metadata } };
    delete next.metadata.resourceVersion;
    return { put: await convertForStorage(resource, next, registry.gates) };
  };
  const result = await storage
    .updateAs(context, watchCache, objectKey(namespace, name), change)
    .catch(async (error: unknown) => {
      await attempt.finish(mayHaveBeenApplied(error) ? undefined : false);
      throw error;
    });
  await attempt.finish(result.changed);
  const { entry, deletedImmediately } =
    context.dryRun && dryRunResult
      ? dryRunResult
      : { entry: result.entry, deletedImmediately: result.deleted };
  if (!entry) throw notFound(groupResourceOf(resource), name);
  if (!deletedImmediately && canDeleteImmediately(resource, entry))
    return {
      entry: await loadServedView(resource, await removeMarked(resource, context, entry)),
      deletedImmediately: true,
    };
  return { entry: await loadServedView(resource, entry), deletedImmediately };
}

function isDeletable({ strategy }: Resource, { object }: Entry): boolean {
  try {
    strategy.checkDelete?.(object as Stored);
    return true;
  } catch (error) {
    if (error instanceof StatusError) return false;
    throw error;
  }
}

/**
 * Deletes the objects that match a selection, and returns them. Skips those that must never be
 * deleted, such as system PriorityClasses.
 */
export async function removeCollection(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  options: DeleteOptions,
  selection: ListOptions,
  shard?: Shard,
): Promise<ListResult> {
  checkDeleteOptions(options);
  const found = await list(resource, namespace, selection, undefined, shard);
  const entries = found.entries.filter((entry) => isDeletable(resource, entry));
  const queue = [...entries];
  const worker = async () => {
    for (let e = queue.shift(); e; e = queue.shift()) {
      const { namespace: ns, name = "" } = e.object.metadata;
      await registry.slicer.admit();
      try {
        await remove(registry, resource, context, ns, name, options);
      } catch (error) {
        if ((error as { reason?: string }).reason !== "NotFound") throw error;
      }
    }
  };
  const workers =
    registry.resources.settings?.deleteCollectionWorkers ??
    apiServerOptions.deleteCollectionWorkers.fallback;
  await Promise.all(Array.from({ length: Math.min(workers || 1, queue.length) }, worker));
  return { ...found, entries };
}
