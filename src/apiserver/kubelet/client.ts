// The API server's HTTPS client for kubelets.

import {
  errorFromText,
  internalError,
  serviceUnavailable,
  unknownError,
} from "../../api/status.ts";
import { HttpClient } from "../../platform/http/client.ts";
import type { FetchOptions } from "../../platform/http/request.ts";
import { causeOfRequestError } from "../../platform/http/request-error.ts";
import { LruCache } from "../../platform/model/lru-cache.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";
import type { Upgrade } from "../../rpc/remotecommand/mod.ts";
import type { NodeTunnels } from "../model/tunnels.ts";
import type { KubeletLocation } from "./location.ts";

export interface KubeletClientOptions {
  tls: TlsClientOptions;
  tunnels?: Pick<NodeTunnels, "route">;
}

const MAX_KUBELETS = 10_000;
/** Milliseconds for which it is remembered what name a kubelet's certificate has. */
const NAME_TTL = 60_000;

export class KubeletClient implements Disposable {
  readonly #options: KubeletClientOptions;
  /** A redirect would let a node choose where the API server's credentials go. */
  readonly #http = new HttpClient({ follows: () => false });
  /** Whether a kubelet's certificate has only its node's name, by node and origin. */
  readonly #needsNodeName = new LruCache<Promise<boolean>>(MAX_KUBELETS);

  constructor(options: KubeletClientOptions) {
    this.#options = options;
  }

  /**
   * As upstream, kubelet certificates are not verified without a CA, because they are self-signed
   * by default.
   */
  get tls(): TlsClientOptions {
    const { tls } = this.#options;
    return { ...tls, insecureSkipVerify: tls.insecureSkipVerify ?? tls.ca === undefined };
  }

  /**
   * The URL and TLS options for a kubelet. Its certificate may be for its address or for its node's
   * name, which upstream dials by default. Through a tunnel, it must be for the name.
   */
  async connectionInfo({
    origin,
    path,
    node,
  }: KubeletLocation): Promise<{ url: string; tls: TlsClientOptions }> {
    const routed = (await this.#options.tunnels?.route(node, origin)) ?? origin;
    const usesName = routed !== origin || (await this.#hasOnlyNodeName(origin, node));
    return { url: routed + path, tls: usesName ? { ...this.tls, serverName: node! } : this.tls };
  }

  async #hasOnlyNodeName(origin: string, node: string | undefined): Promise<boolean> {
    const { tls } = this;
    if (!node || tls.insecureSkipVerify) return false;
    const key = `${node} ${origin}`;
    return (
      this.#needsNodeName.get(key) ??
      this.#needsNodeName.set(
        key,
        import("./certificate-name.ts").then((it) => it.hasOnlyNodeName(origin, node, tls)),
        NAME_TTL,
      )
    );
  }

  /**
   * Sends a GET and returns the streaming response. Converts a kubelet's error response to a
   * StatusError.
   */
  async get(location: KubeletLocation, signal?: AbortSignal): Promise<Response> {
    const response = await this.#fetch(location, { signal, duration: "long" });
    if (response.ok) return response;
    const text = await response.text();
    // A client that got the redirect's code would look for a Location.
    if (response.status >= 300 && response.status < 400 && response.headers.has("location"))
      throw unknownError(
        `Get ${JSON.stringify(response.headers.get("location"))}: redirects forbidden`,
      );
    throw errorFromText(response.status, text);
  }

  /**
   * Proxies an exec, attach or port-forward stream to the kubelet, until either side closes the
   * connection.
   */
  async upgrade(
    kind: "exec" | "attach" | "portforward",
    location: KubeletLocation,
    upgrade: Upgrade,
  ): Promise<void> {
    const { execStreams, proxyExec, proxyPortForward, queryOf } = await import(
      "../../rpc/remotecommand/mod.ts"
    );
    const target = { ...(await this.connectionInfo(location)), method: "POST" as const };
    if (kind === "portforward") return proxyPortForward(upgrade, target);
    return proxyExec(upgrade, target, execStreams(queryOf(upgrade)));
  }

  [Symbol.dispose](): void {
    this.#http.close();
  }

  async #fetch(location: KubeletLocation, init: FetchOptions): Promise<Response> {
    const { origin, path, insecure } = location;
    try {
      const { url, tls } = await this.connectionInfo(location);
      const { ca, cert, key, serverName, insecureSkipVerify } = tls;
      return await this.#http.fetch(url, {
        ...init,
        tls: {
          ...tlsTrustOptions(ca, insecureSkipVerify || insecure),
          cert,
          key,
          ...(serverName ? { serverName } : {}),
        },
      });
    } catch (e) {
      if ((e as Error).name === "AbortError") throw e;
      // The kubelet may have been down, or have a new certificate.
      this.#needsNodeName.delete(`${location.node} ${origin}`);
      const why = `Get "${origin}${path}": ${causeOfRequestError(e as Error)}`;
      throw (e as { code?: string }).code === "ECONNREFUSED"
        ? serviceUnavailable(why)
        : internalError(why);
    }
  }
}
