// A port on 127.0.0.1 that leads to one host of an Ingress. A URL with the host's own name would not
// do: Node.js and Deno ask the resolver for NAME.localhost, and any other name is another machine's.
import { once } from "node:events";
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request,
  type ServerResponse,
} from "node:http";
import { type AddressInfo, connect } from "node:net";
import { type Duplex, pipeline } from "node:stream";

export interface IngressProxy {
  readonly url: string;
  close(): void;
}

const withOrigin = (url: string, from: string, to: string): string =>
  `${url}/`.startsWith(`${from}/`) ? to + url.slice(from.length) : url;

/** @param controller the URL of the cluster's Ingress controller */
export async function proxyToIngress(controller: URL, name: string): Promise<IngressProxy> {
  const { host, origin } = new URL(`http://${name}:${controller.port || 80}`);
  const target = {
    host: controller.hostname.replace(/^\[|\]$/g, ""),
    port: +controller.port || 80,
  };

  /** An application compares Origin and Referer with Host, to refuse requests of other sites. */
  function headersOf({ headers }: IncomingMessage): IncomingHttpHeaders {
    const own = { ...headers, host };
    for (const name of ["origin", "referer"] as const)
      if (own[name]) own[name] = withOrigin(own[name], url, origin);
    return own;
  }

  function relay(incoming: IncomingMessage, response: ServerResponse): void {
    const { method, url: path } = incoming;
    const headers = headersOf(incoming);
    const outgoing = request({ ...target, method, path, headers, agent: false }, (answer) => {
      const { location } = answer.headers;
      // As nginx does, so that a client follows a redirect through this port.
      if (location) answer.headers.location = withOrigin(location, origin, url);
      response.writeHead(answer.statusCode!, answer.statusMessage, answer.headers).flushHeaders();
      pipeline(answer, response, () => {});
    });
    outgoing.on("error", () => response.destroy());
    response.on("close", () => outgoing.destroy());
    incoming.pipe(outgoing);
  }

  function relayUpgrade(incoming: IncomingMessage, client: Duplex, head: Buffer): void {
    const { method, url } = incoming;
    const fields = Object.entries(headersOf(incoming)).map(
      ([key, value]) => `${key}: ${value}\r\n`,
    );
    const socket = connect(target);
    socket.write(`${method} ${url} HTTP/1.1\r\n${fields.join("")}\r\n`, "latin1");
    socket.write(head);
    // Each side sees a failure of the other as a closed connection.
    pipeline(client, socket, client, () => {});
  }

  const server = createServer({ requestTimeout: 0 }, relay).on("upgrade", relayUpgrade);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, close: () => server.close().closeAllConnections() };
}
