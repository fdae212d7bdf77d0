// `kubectl port-forward` for the page: forwards ports on 127.0.0.1 to pods, through the API server.

import { LocalForward } from "../../rpc/remotecommand/local-forward.ts";
import { dialPortForward, UpgradeRefused } from "../../rpc/remotecommand/mod.ts";
import type { PortForward } from "../../rpc/remotecommand/portforward-client.ts";
import { defaultLocalPort, type Forward, type ForwardRequest } from "../protocol.ts";
import { type Backend, serviceBackends } from "./service-backends.ts";
import type { UpstreamRequestBuilder } from "./upstream.ts";

const isPort = (value: unknown): boolean =>
  Number.isInteger(value) && (value as number) > 0 && (value as number) < 65_536;
const isName = (value: unknown): boolean =>
  typeof value === "string" && /^[a-z0-9][-a-z0-9.]*$/.test(value);

/**
 * Parses a JSON request body. Throws an Error with a user-facing message if the request is invalid.
 */
export function parseForwardRequest(text: string): ForwardRequest {
  const { namespace, pod, service, port, localPort } = JSON.parse(text) as ForwardRequest;
  if (!isName(namespace) || !isName(pod ?? service) || (pod && service))
    throw new Error("A port forward needs the names of a namespace, and a pod or a Service.");
  if (!isPort(port) || !(localPort === undefined || isPort(localPort)))
    throw new Error("A port must be a number from 1 to 65535.");
  return { namespace, pod, service, port, localPort };
}

/** Returns the bound port. Falls back to a free port only if the user did not choose one. */
function listen(local: LocalForward, { port, localPort }: ForwardRequest): Promise<number> {
  return local
    .listen(localPort ?? defaultLocalPort(port))
    .catch(({ code }: NodeJS.ErrnoException) => {
      if (localPort === undefined) return local.listen(0);
      throw new Error(
        `Cannot listen on 127.0.0.1:${localPort} (${code}). Choose another local port.`,
      );
    });
}

/**
 * Rethrows a rejected connection upgrade with the message from the API server's Status response.
 */
function withStatusMessage(error: unknown): never {
  if (!(error instanceof UpgradeRefused && error.contentType.includes("json"))) throw error;
  throw new Error(
    (JSON.parse(new TextDecoder().decode(error.body)) as { message?: string }).message,
    { cause: error },
  );
}

export class PortForwardManager implements Disposable {
  readonly #upstream: UpstreamRequestBuilder;
  /** The active port forwards, keyed by local port. */
  readonly #open = new Map<number, { forward: Forward; local: LocalForward }>();
  #isDisposed = false;

  constructor(upstream: UpstreamRequestBuilder) {
    this.#upstream = upstream;
  }

  list(): Forward[] {
    return [...this.#open.values()].map(({ forward }) => forward);
  }

  /** Throws if the API server rejects the forward, or the local port is in use. */
  async add(request: ForwardRequest): Promise<Forward> {
    const dial = this.#dialer(request);
    (await dial()).close();
    const local = new LocalForward({
      dial,
      port: request.port,
      onConnected() {
        forward.problem = undefined;
      },
      onError({ message }) {
        forward.problem = message;
      },
    });
    const forward: Forward = { ...request, localPort: await listen(local, request) };
    if (this.#isDisposed) {
      local.close();
      throw new Error("The session has ended.");
    }
    this.#open.set(forward.localPort, { forward, local });
    return forward;
  }

  remove(localPort: number): void {
    this.#open.get(localPort)?.local.close();
    this.#open.delete(localPort);
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    for (const localPort of this.#open.keys()) this.remove(localPort);
  }

  /** The connections to a Service go to one pod while that is ready, and then to another. */
  #dialer({ namespace, pod, service, port }: ForwardRequest): () => Promise<PortForward> {
    if (pod) return () => this.#dial(namespace, pod);
    let last: Backend | undefined;
    return async () => {
      const backends = await serviceBackends(this.#upstream, namespace, service!, port);
      const backend = backends.find((one) => one.pod === last?.pod) ?? backends[0]!;
      last = backend;
      const tunnel = await this.#dial(namespace, backend.pod);
      return { ...tunnel, connect: () => tunnel.connect(backend.port) };
    };
  }

  async #dial(namespace: string, pod: string): Promise<PortForward> {
    const url = `/api/v1/namespaces/${namespace}/pods/${pod}/portforward`;
    const { origin, path, tls, headers } = await this.#upstream({ url, headers: {} });
    return dialPortForward({ url: origin + path, tls, headers: Object.fromEntries(headers) }).catch(
      withStatusMessage,
    );
  }
}
