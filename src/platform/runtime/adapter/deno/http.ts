// An HTTP/1.1 server on node:http, because Deno.serve cannot ask for client certificates.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { HttpHandler, HttpOptions, HttpServer, SocketAddress } from "../../model/sockets.ts";
import { listenNow } from "./bind.ts";
import { stream } from "./modules.ts";
import { serverTlsOptions } from "./tls.ts";

/** Returns undefined if the body is longer than `limit` bytes. */
async function readBody(message: IncomingMessage, limit: number) {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of message.iterator({ destroyOnReturn: false })) {
    length += chunk.length;
    if (length > limit) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

async function responseTo(
  message: IncomingMessage,
  handler: HttpHandler,
  { tls, maxBodyBytes }: HttpOptions,
  signal: AbortSignal,
): Promise<Response> {
  const { method = "GET", url, rawHeaders } = message;
  const body = await readBody(message, maxBodyBytes);
  if (!body) return new Response(null, { status: 413, headers: { connection: "close" } });
  const headers = new Headers();
  for (let i = 0; i < rawHeaders.length; i += 2) headers.append(rawHeaders[i]!, rawHeaders[i + 1]!);
  const origin = `${tls ? "https" : "http"}://${headers.get("host") || "localhost"}`;
  const hasBody = body.length > 0 && method !== "GET" && method !== "HEAD";
  return await handler(
    new Request(origin + url, { method, headers, signal, body: hasBody ? body : null }),
  );
}

async function send({ status, headers, body }: Response, to: ServerResponse): Promise<void> {
  to.writeHead(status, [...headers].flat());
  if (!body) return void to.end();
  // A watch may have no event for a long time.
  to.flushHeaders();
  const chunks = stream().Readable.fromWeb(body as never);
  await stream().promises.pipeline(chunks, to);
}

function logFailure(error: Error): Response {
  console.error(error);
  return new Response(null, { status: 500 });
}

export function serveHttp(
  address: SocketAddress,
  handler: HttpHandler,
  options: HttpOptions,
): HttpServer {
  const { tls, idleTimeout, onError = logFailure } = options;
  const answer = (message: IncomingMessage, to: ServerResponse): void => {
    const client = new AbortController();
    to.once("close", () => to.writableFinished || client.abort());
    responseTo(message, handler, options, client.signal)
      .catch((error: Error) => (client.signal.aborted ? Promise.reject(error) : onError(error)))
      .then((response) => send(response, to))
      .catch(() => to.destroy());
  };
  const server = tls
    ? process
        .getBuiltinModule("node:https")
        .createServer(serverTlsOptions({ ...tls, protocols: ["http/1.1"] }), answer)
    : process.getBuiltinModule("node:http").createServer(answer);
  server.timeout = idleTimeout * 1000;
  server.keepAliveTimeout = idleTimeout * 1000;
  const { port } = listenNow(server, address);
  // A failed accept, as without free descriptors, must not end the process.
  server.on("error", () => undefined);
  return {
    port,
    async stop() {
      server.close();
      server.closeAllConnections();
    },
  };
}
