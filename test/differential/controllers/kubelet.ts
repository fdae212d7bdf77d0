// What a kubelet would write next about a pod. The test plays the kubelets, one
// move at a time, so that every intermediate state of a rollout can be compared.
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import { isTerminal } from "../../../src/api/rules/pods.ts";

/** Times are long ago, so that no controller waits for a backoff. */
const longAgo = Date.UTC(2020, 0);
const timeOf = (seconds: number): string =>
  new Date(longAgo + seconds * 1000).toISOString().replace(".000", "");
const then = timeOf(0);

function statusOf(pod: coreV1.Pod, phase: string, ready: boolean, state: object): object {
  return {
    phase,
    conditions: [{ type: "Ready", status: ready ? "True" : "False", lastTransitionTime: then }],
    containerStatuses: pod.spec.containers.map(({ name, image }) => ({
      name,
      image,
      imageID: "",
      restartCount: 0,
      ready,
      state,
    })),
  };
}

export const running = (pod: coreV1.Pod, ready: boolean): object =>
  statusOf(pod, "Running", ready, { running: { startedAt: then } });

export const exited = (pod: coreV1.Pod, exitCode: number): object =>
  statusOf(pod, exitCode === 0 ? "Succeeded" : "Failed", false, {
    terminated: { exitCode, startedAt: then, finishedAt: then },
  });

export interface Move {
  status?: object;
  removes?: true;
}

/**
 * By its image, a pod becomes ready (`ok…`), runs without (`unready`), never starts (`missing`),
 * or becomes ready and then exits (`exit0`, `exit1`, or `exit-by-index`, which fails on odd
 * indexes).
 *
 * @param serial differs for each pod that starts; preemption prefers the pods that started last
 */
export function nextMove(pod: coreV1.Pod, serial: number): Move | undefined {
  const { image = "" } = pod.spec.containers[0]!;
  const { deletionTimestamp, deletionGracePeriodSeconds, annotations } = pod.metadata;
  if (!pod.spec.nodeName || deletionGracePeriodSeconds === 0) return undefined;
  if (deletionTimestamp)
    return { status: isTerminal(pod) ? undefined : exited(pod, 137), removes: true };
  if (image === "missing" || isTerminal(pod)) return undefined;
  if (pod.status?.phase === "Pending") {
    const podIP = `10.0.${serial >> 8}.${serial & 255}`;
    return {
      status: {
        ...running(pod, image !== "unready"),
        podIP,
        podIPs: [{ ip: podIP }],
        startTime: timeOf(serial),
      },
    };
  }
  if (!image.startsWith("exit")) return undefined;
  const index = Number(annotations?.["batch.kubernetes.io/job-completion-index"]);
  return { status: exited(pod, image === "exit-by-index" ? index % 2 : Number(image.at(-1))) };
}
