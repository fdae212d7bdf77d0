// Forwards requests to aggregated API servers, kubelets and pods through the reverse proxy in rpc/.
// The proxy is loaded on first use, because few clusters need it.
import { serviceUnavailable } from "../../api/status.ts";
import type { RelayRequest, RelayResponse } from "../../rpc/proxy/relay.ts";
import type { Incoming } from "../http/incoming.ts";
import { pipeBody, Reply, UpgradeReply } from "../http/reply.ts";
import { isRead } from "../http/request-info.ts";

const proxy = () => import("../../rpc/proxy/relay.ts");

/** An upper bound for a body that arrived within the initial flow control window. */
const MAX_BUFFERED_BODY = 4 * 1024 * 1024;

/** Sends a request, and resolves as soon as the response headers arrive. */
export async function sendRequest(
  request: RelayRequest,
  signal: AbortSignal,
  body?: AsyncIterable<Uint8Array>,
): Promise<RelayResponse> {
  return (await proxy()).relay(request, body, signal);
}

/** Forwards the method and body of a client's request. */
export async function forwardRequest(
  incoming: Incoming,
  to: Omit<RelayRequest, "method">,
  signal = incoming.signal,
): Promise<RelayResponse> {
  const request = { ...to, method: incoming.method };
  if (isRead(incoming.method) && !incoming.length) return sendRequest(request, signal);
  if (incoming.length !== undefined || !incoming.bodyReader.complete)
    return sendRequest(request, signal, incoming.bodyStream());
  // Many simple servers do not accept chunked encoding, so send a fully received body with a
  // Content-Length.
  const buffered = new Blob([(await incoming.body(MAX_BUFFERED_BODY)) as Uint8Array<ArrayBuffer>]);
  return sendRequest(
    { ...request, headers: [...to.headers, ["content-length", String(buffered.size)]] },
    signal,
    buffered.stream(),
  );
}

/** Proxies a connection upgrade to another server, until either side closes the connection. */
export function forwardUpgrade(incoming: Incoming, to: RelayRequest): UpgradeReply {
  const headers = [...to.headers, ["upgrade", incoming.header("upgrade")!] as const];
  return new UpgradeReply(async (upgrade) =>
    (await proxy()).relayUpgrade({ ...to, headers }, upgrade).catch((error: Error) => {
      throw serviceUnavailable(`error trying to reach service: ${error.message}`);
    }),
  );
}

/**
 * Streams a response to the client. Streaming ends when the client disconnects or this server
 * stops.
 */
export function replyOf({ status, headers, body }: RelayResponse): Reply {
  const fields: Record<string, string[]> = Object.create(null);
  for (let i = 0; i < headers.length; i += 2)
    if (headers[i] !== "date")
      fields[headers[i]!] = [...(fields[headers[i]!] ?? []), headers[i + 1]!];
  return new Reply(status, fields, async (sink) => {
    const shutdown = new AbortController();
    const undo = sink.onShutdown(() => shutdown.abort());
    try {
      await pipeBody(body, { ...sink, signal: AbortSignal.any([sink.signal, shutdown.signal]) });
      // Abort the response on shutdown, so that the client can detect that the body is truncated.
      shutdown.signal.throwIfAborted();
    } catch (error) {
      if (!sink.signal.aborted) throw error;
    } finally {
      undo();
    }
  });
}
