// GET /containerLogs/{namespace}/{pod}/{container}

import { decodeParameters } from "../../api/codec/query.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { allContainers } from "../../api/rules/pods.ts";
import type { PodContext } from "../pod/context.ts";
import type { PodManager } from "../pod/manager.ts";
import { HttpError, type Reply } from "./http.ts";
import { type LogOptions, readLog } from "./log-reader.ts";

function count(q: URLSearchParams, name: string, min = 0): number | undefined {
  const text = q.get(name);
  if (text === null || text === "") return undefined;
  const n = Number(text);
  const message = `invalid ${name}: ${JSON.stringify(text)}`;
  if (!Number.isInteger(n)) throw new HttpError(400, message);
  if (n < min) throw new HttpError(422, message);
  return n;
}

/** The options of a request. Throws HttpError 400 if one is malformed, and 422 if it is invalid. */
export function logOptions(q: URLSearchParams, now: number): LogOptions & { previous: boolean } {
  const seconds = count(q, "sinceSeconds", 1);
  const time = q.get("sinceTime");
  const since = seconds !== undefined ? now - seconds * 1000 : time ? Date.parse(time) : undefined;
  if (since !== undefined && Number.isNaN(since))
    throw new HttpError(400, `invalid sinceTime: ${JSON.stringify(time)}`);
  if (seconds !== undefined && time)
    throw new HttpError(422, "at most one of sinceTime and sinceSeconds may be given");
  const tailName = q.get("tail") ? "tail" : "tailLines";
  const tail = q.get(tailName);
  const stream = q.get("stream")?.toLowerCase();
  if (stream && !["all", "stdout", "stderr"].includes(stream))
    throw new HttpError(422, `invalid stream: ${JSON.stringify(q.get("stream"))}`);
  const {
    previous = false,
    follow = false,
    timestamps = false,
  } = decodeParameters(q, ["previous", "follow", "timestamps"]);
  return {
    previous,
    follow,
    timestamps,
    ...(tail && tail !== "all" ? { tail: count(q, tailName) } : {}),
    ...(since === undefined ? {} : { since }),
    limitBytes: count(q, "limitBytes", 1),
    ...(stream === "stdout" || stream === "stderr" ? { stream } : {}),
  };
}

/** Selects the container instance to read. Throws HttpError 400 with upstream's message. */
export function containerForLogs(pod: coreV1.Pod, name: string, previous: boolean): string {
  const podName = pod.metadata.name;
  const s = pod.status;
  const status = [
    ...(s?.containerStatuses ?? []),
    ...(s?.initContainerStatuses ?? []),
    ...(s?.ephemeralContainerStatuses ?? []),
  ].find((c) => c.name === name);
  const badRequest = (text: string) => new HttpError(400, text);
  if (!status)
    throw badRequest(
      `container ${JSON.stringify(name)} in pod ${JSON.stringify(podName)} is not available`,
    );
  const { waiting, running, terminated } = status.state ?? {};
  const last = status.lastState?.terminated;
  const where = `container ${JSON.stringify(name)} in pod ${JSON.stringify(podName)}`;
  let id: string | undefined;
  if (previous) {
    if (!last?.containerID) throw badRequest(`previous terminated ${where} not found`);
    id = last.containerID;
  } else if (running) id = status.containerID;
  else if (terminated?.containerID) id = terminated.containerID;
  else if (last?.containerID) id = last.containerID;
  else if (terminated || last) throw badRequest(`${where} is terminated`);
  else if (waiting?.reason === "ErrImagePull")
    throw badRequest(`${where} is waiting to start: image can't be pulled`);
  else if (waiting?.reason === "ImagePullBackOff")
    throw badRequest(`${where} is waiting to start: trying and failing to pull image`);
  else throw badRequest(`${where} is waiting to start: ${waiting?.reason ?? "no logs yet"}`);
  return id!.replace(/^.*:\/\//, "");
}

/**
 * Returns the log of a kubun component that runs as a host process and is represented by a mirror
 * pod, or undefined for any other pod.
 */
export type ComponentLogs = (
  namespace: string,
  name: string,
  options: LogOptions,
  signal: AbortSignal,
) => AsyncIterable<string> | undefined;

async function sendLines(
  lines: AsyncIterable<string>,
  { limitBytes }: LogOptions,
  reply: Reply,
): Promise<void> {
  reply.writeHead(200, "text/plain");
  let remaining = limitBytes ?? Number.POSITIVE_INFINITY;
  for await (const line of lines) {
    const bytes = Buffer.from(line).subarray(0, remaining);
    await reply.write(bytes);
    remaining -= bytes.length;
    if (remaining === 0 || reply.signal.aborted) break;
  }
  reply.end();
}

export async function containerLogs(
  {
    context,
    pods,
    componentLogs,
  }: { context: PodContext; pods: PodManager; componentLogs?: ComponentLogs | undefined },
  [namespace = "", name = "", container = ""]: string[],
  query: URLSearchParams,
  reply: Reply,
): Promise<void> {
  const pod = pods.find(namespace, name);
  const options = logOptions(query, Date.now());
  if (!pod) {
    const lines = componentLogs?.(namespace, name, options, reply.signal);
    if (!lines) throw new HttpError(404, `pod ${JSON.stringify(name)} does not exist`);
    if (options.previous)
      throw new HttpError(
        400,
        `the log of pod ${JSON.stringify(name)} includes earlier runs: omit --previous`,
      );
    return sendLines(lines, options, reply);
  }
  const all = allContainers(pod.spec);
  if (!all.some((c) => c.name === container))
    throw new HttpError(
      404,
      `container ${JSON.stringify(container)} not found in pod ${JSON.stringify(name)}`,
    );
  const id = containerForLogs(pod, container, options.previous);
  const uid = pod.metadata.uid!;
  const find = () => context.pleg.get(uid).containers.find((c) => c.id === id);
  const path = find()?.logPath;
  if (!path)
    throw new HttpError(
      400,
      `unable to retrieve container logs for ${context.runtimeName}://${id}`,
    );
  const source = {
    path,
    running: () => find()?.state === "running",
    onChange: (fn: () => void) => pods.onRuntimeChange(uid, fn),
  };
  reply.writeHead(200, "text/plain");
  try {
    for await (const chunk of readLog(source, options, reply.signal)) await reply.write(chunk);
  } catch (error) {
    // The container and its log may just have been removed.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  reply.end();
}
