// The time that an object gets to start or to stop, before that counts as a problem.
import type * as core from "../../../api/gen/core/v1.ts";
import { containerFailures } from "../../../api/rules/container-failures.ts";

/** Milliseconds. */
const SETTLING_TIME = 30_000;

/** @param extraSeconds what the object's spec asks for in addition */
export const isRecent = (time: string | undefined, now: number, extraSeconds = 0): boolean =>
  now - Date.parse(time ?? "") < SETTLING_TIME + 1000 * extraSeconds;

export const latestOf = (times: readonly (string | undefined)[]): string =>
  times.reduce<string>((latest, time = "") => (time > latest ? time : latest), "");

export const startOfContainers = ({ status }: core.Pod): string =>
  latestOf((status?.containerStatuses ?? []).map(({ state }) => state?.running?.startedAt));

/** The seconds that the probes give a container to become ready. */
const probeSeconds = ({
  startupProbe: startup,
  readinessProbe: readiness,
}: core.Container): number =>
  (startup?.initialDelaySeconds ?? 0) +
  (startup?.periodSeconds ?? 0) * (startup?.failureThreshold ?? 0) +
  (readiness?.initialDelaySeconds ?? 0) +
  (readiness?.periodSeconds ?? 0) * (readiness?.successThreshold ?? 0);

/**
 * Whether a pod that is not ready is on its way there: new, or with a node that has restarted.
 * Warning Events do not count, because probes fail until a server listens.
 * @param deadline the seconds that a slow start may take
 */
export function isStarting(pod: core.Pod, now: number, deadline = 0): boolean {
  const { conditions = [], message } = pod.status ?? {};
  const conditionOf = (type: string) => conditions.find((each) => each.type === type);
  const hasFailed = containerFailures(pod, now).some(
    ({ description }) => !description.endsWith("not ready"),
  );
  if (hasFailed || message || conditionOf("PodScheduled")?.status === "False") return false;
  const started = startOfContainers(pod);
  const prepared = ["PodReadyToStartContainers", "Initialized"].map(
    (type) => conditionOf(type)?.lastTransitionTime,
  );
  const since = latestOf([pod.metadata.creationTimestamp, started, ...prepared]);
  const unreadySince = conditionOf("ContainersReady")?.lastTransitionTime ?? "";
  // Timestamps are rounded to seconds.
  const wasReady = started !== "" && Date.parse(unreadySince) > Date.parse(since) + 1000;
  const extra = started ? Math.max(...pod.spec.containers.map(probeSeconds)) : 0;
  return !wasReady && (isRecent(since, now, extra) || now - Date.parse(since) < 1000 * deadline);
}
