// Proxies exec, attach and port-forward to the runtime's streaming URL. Bytes pass through
// unchanged, so both SPDY and WebSocket work.

import { connect } from "node:net";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { urlPort } from "../../platform/url-port.ts";
import { findContainer, type RuntimeContainer, type RuntimePod } from "../../pod/runtime-pod.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import type { Upgrade } from "../../rpc/remotecommand/mod.ts";
import { execStreams } from "../../rpc/remotecommand/protocol.ts";
import { formatRpcError } from "../cri/client.ts";
import type { PodContext } from "../pod/context.ts";
import type { PodManager } from "../pod/manager.ts";
import { HttpError, type RequestHead } from "./http.ts";

/** Parses /verb/{namespace}/{pod}[/{uid}][/{container}] into the pod and the remaining segments. */
function podOf(
  pods: PodManager,
  parts: string[],
  withContainer: boolean,
): { pod: coreV1.Pod; container: string } {
  const [namespace = "", name = "", ...rest] = parts;
  const container = withContainer ? (rest.pop() ?? "") : "";
  const pod = pods.find(namespace, name, rest[0]);
  if (!pod) throw new HttpError(404, `pod does not exist`);
  return { pod, container };
}

/** Returns the running container that the path names. Throws HttpError if there is none. */
export async function runningContainer(
  context: PodContext,
  pods: PodManager,
  parts: string[],
  verb = "exec",
): Promise<RuntimeContainer> {
  const { pod, container } = podOf(pods, parts, true);
  const running = (rt: RuntimePod) => {
    const found = findContainer(rt, container);
    return found?.state === "running" ? found : undefined;
  };
  const uid = pod.metadata.uid!;
  // Refresh on a miss, because the container may just have started.
  const found = running(context.pleg.get(uid)) ?? running(await context.pleg.refresh(uid));
  if (!found && verb === "attach")
    throw new HttpError(
      500,
      `container ${container} not found in pod ${pod.metadata.name}_${pod.metadata.namespace}`,
    );
  if (!found) throw new HttpError(500, `container not found (${JSON.stringify(container)})`);
  return found;
}

/**
 * Serves an exec, attach or portForward upgrade request. May throw HttpError before the upgrade is
 * accepted.
 */
export async function serveStream(
  context: PodContext,
  pods: PodManager,
  verb: string,
  parts: string[],
  query: URLSearchParams,
  upgrade: Upgrade<RequestHead>,
): Promise<void> {
  if (verb === "attach" && execStreams(query).stdin) {
    const { pod, container: name } = podOf(pods, parts.slice(), true);
    const container = findContainer(context.pleg.get(pod.metadata.uid!), name);
    const { attachesFromStart, attachFromStart } = await import("./attach.ts");
    if (
      attachesFromStart(pod, name) &&
      (container?.state === "running" || container?.state === "exited")
    )
      return attachFromStart({ context, pods, uid: pod.metadata.uid!, container, upgrade });
  }
  passThrough(upgrade, await streamUrl(context, pods, verb, parts, query));
}

/** Requests a streaming URL from the runtime. */
async function streamUrl(
  context: PodContext,
  pods: PodManager,
  verb: string,
  parts: string[],
  q: URLSearchParams,
): Promise<URL> {
  const { runtime } = context.cri;
  const streams = execStreams(q);
  try {
    if (verb === "exec") {
      const { id } = await runningContainer(context, pods, parts);
      return new URL(
        (await runtime.exec({ containerId: id, cmd: q.getAll("command"), ...streams })).url,
      );
    }
    if (verb === "attach") {
      const { id } = await runningContainer(context, pods, parts, verb);
      return new URL((await runtime.attach({ containerId: id, ...streams })).url);
    }
    const { pod } = podOf(pods, parts, false);
    const sandbox = context.pleg.get(pod.metadata.uid!).sandboxes.find((s) => s.ready);
    if (!sandbox)
      throw new HttpError(
        404,
        `pod not found (${JSON.stringify(`${pod.metadata.name}_${pod.metadata.namespace}`)})`,
      );
    const ports = q
      .getAll("port")
      .flatMap((p) => p.split(","))
      .filter((p) => p !== "")
      .map(Number);
    return new URL((await runtime.portForward({ podSandboxId: sandbox.id, port: ports })).url);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    throw new HttpError(error.code === Code.ResourceExhausted ? 429 : 500, formatRpcError(error), {
      cause: error,
    });
  }
}

/**
 * Forwards an upgrade request to the runtime's streaming URL, then pipes the connection in both
 * directions.
 */
function passThrough({ request, socket: client, head }: Upgrade<RequestHead>, url: URL): void {
  const upstream = connect({ host: url.hostname.replace(/^\[|\]$/g, ""), port: urlPort(url) });
  const end = () => {
    upstream.destroy();
    client.destroy();
  };
  upstream.once("connect", () => {
    const lines = [
      `${request.method} ${url.pathname}${url.search} HTTP/1.1`,
      `Host: ${url.host}`,
      "Connection: Upgrade",
    ];
    const raw = request.rawHeaders;
    for (let i = 0; i < raw.length; i += 2) {
      const name = raw[i]!;
      if (name === "authorization") continue;
      lines.push(`${name}: ${raw[i + 1]}`);
    }
    upstream.write(`${lines.join("\r\n")}\r\n\r\n`);
    if (head.length > 0) upstream.write(head);
    upstream.pipe(client);
    client.pipe(upstream);
  });
  upstream.on("error", (error) => {
    if (client.writable)
      client.end(
        `HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\nContent-Length: ${Buffer.byteLength(error.message)}\r\n\r\n${error.message}`,
      );
    else end();
  });
  client.on("error", end);
  upstream.once("close", () => client.end());
  client.once("close", () => upstream.destroy());
}
