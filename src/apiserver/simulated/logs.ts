// The log of a container on a simulated node: the text of an annotation, printed when the container
// starts.
import { decodeParameters } from "../../api/codec/query.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { simulationAnnotationKey } from "../../api/rules/simulated.ts";
import { badRequest } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { sleep } from "../../platform/time/timers.ts";
import type { Payload } from "../http/reply.ts";

const parameters = [
  "follow",
  "previous",
  "timestamps",
  "sinceSeconds",
  "sinceTime",
  "tailLines",
  "limitBytes",
] as const;

/** Milliseconds between the checks whether a followed container still runs. */
const POLL_PERIOD = 500;

export const containerStatusOf = (
  { status }: core.Pod,
  container: string,
): core.ContainerStatus | undefined =>
  [status?.containerStatuses, status?.initContainerStatuses, status?.ephemeralContainerStatuses]
    .flat()
    .find((each) => each?.name === container);

/**
 * Throws 400, with the same message as the kubelet, if the container has not run.
 * @param now milliseconds since the epoch
 * @param current reads the pod again, and rejects if it is gone
 */
export function simulatedLog(
  pod: core.Pod,
  container: string,
  query: URLSearchParams,
  now: number,
  current: () => Promise<core.Pod>,
): Payload {
  const { follow, previous, timestamps, sinceSeconds, sinceTime, tailLines, limitBytes } =
    decodeParameters(query, parameters);
  const { name, annotations = {} } = pod.metadata;
  const where = `container ${JSON.stringify(container)} in pod ${JSON.stringify(name)}`;
  const status = containerStatusOf(pod, container);
  if (!status) throw badRequest(`${where} is not available`);
  const { state = {}, lastState = {} } = status;
  const run = previous
    ? lastState.terminated
    : (state.running ?? state.terminated ?? lastState.terminated);
  if (!run)
    throw badRequest(
      previous
        ? `previous terminated ${where} not found`
        : `${where} is waiting to start: ${state.waiting?.reason}`,
    );
  const printedAt = Date.parse(run.startedAt ?? "") || 0;
  const since =
    sinceSeconds === undefined ? Date.parse(sinceTime ?? "") : now - sinceSeconds * 1000;
  const text =
    annotations[simulationAnnotationKey("logs", container)] ??
    annotations[simulationAnnotationKey("logs")] ??
    "";
  const lines = text === "" || printedAt < since ? [] : text.replace(/\n$/, "").split("\n");
  const prefix = timestamps ? `${new Date(printedAt).toISOString().slice(0, -1)}000000Z ` : "";
  const shown = lines
    .slice(Math.max(0, lines.length - (tailLines ?? lines.length)))
    .map((line) => `${prefix}${line}\n`);
  const all = Buffer.from(shown.join(""));
  if (!follow || run !== state.running || all.length >= (limitBytes ?? Number.POSITIVE_INFINITY))
    return all.subarray(0, limitBytes);
  const isRunning = (latest: core.Pod) => {
    const { state, containerID } = containerStatusOf(latest, container) ?? {};
    return state?.running !== undefined && containerID === status.containerID;
  };
  return async (sink) => {
    let isShuttingDown = false;
    const undo = sink.onShutdown(() => (isShuttingDown = true));
    sink.flush();
    if (all.length > 0) await sink.write(all);
    while (
      !sink.signal.aborted &&
      !isShuttingDown &&
      (await current().then(isRunning, () => false))
    )
      await sleep(POLL_PERIOD);
    undo();
  };
}
