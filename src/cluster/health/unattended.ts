// Finds work that no component attends to. A Lease cannot tell: its holder may do another job.
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { deployments, keyOf, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { type Problem, problem } from "../model/problems.ts";
import { fromCache } from "./probes.ts";

/** Milliseconds in which even a busy component deals with one of the waiting objects. */
const PATIENCE = 5000;

/** Returns the key of a waiting object, unless any of them is dealt with soon. */
async function findNeglected(
  listWaiting: () => Promise<KubeObject[]>,
  clock: Clock,
): Promise<string | undefined> {
  const keys = (await listWaiting()).map(keyOf);
  if (keys.length === 0) return undefined;
  const hasProgressed = async (): Promise<boolean> => {
    const waiting = new Set((await listWaiting()).map(keyOf));
    return keys.some((key) => !waiting.has(key));
  };
  const options = { interval: 250, timeout: PATIENCE, clock };
  return (await pollUntil(hasProgressed, options)) ? undefined : keys[0];
}

/** A scheduler leaves no trace on a pod while it waits for the pod's volumes, devices or group. */
const isUntried = (pod: core.Pod): boolean =>
  !condition(pod, "PodScheduled") &&
  !pod.metadata.deletionTimestamp &&
  !pod.spec.schedulingGroup &&
  !pod.spec.resourceClaims?.length &&
  !pod.spec.volumes?.some((volume) => volume.persistentVolumeClaim ?? volume.ephemeral);

export async function schedulingProblems(
  api: ApiTransport,
  clock: Clock = realClock,
): Promise<Problem[]> {
  const fieldSelector = "spec.nodeName=,spec.schedulerName=default-scheduler,status.phase=Pending";
  const pod = await findNeglected(async () => {
    const { items } = await api.list<core.Pod>(pods, { ...fromCache, fieldSelector });
    return items.filter(isUntried);
  }, clock);
  return pod === undefined ? [] : [problem("PodsNotScheduled", pod)];
}

export async function controllerProblems(
  api: ApiTransport,
  clock: Clock = realClock,
): Promise<Problem[]> {
  const deployment = await findNeglected(async () => {
    const { items } = await api.list<apps.Deployment>(deployments, fromCache);
    return items.filter(
      ({ metadata, status }) => status?.observedGeneration !== metadata.generation,
    );
  }, clock);
  return deployment === undefined ? [] : [problem("ControllersIdle", deployment)];
}
