// A listening port of the gateway. Its routes and certificates change without closing connections.
import { createSecureContext, type SecureContext } from "node:tls";
import type { Network } from "../../api/rules/ip.ts";
import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";
import { logger } from "../../platform/log.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import { ipOf, type Peer } from "../../rpc/model/peer.ts";
import { UpgradeExchange } from "../../rpc/proxy/upgrade.ts";
import { type Http2Listener, type ListenOptions, listen } from "../../rpc/transport/server.ts";
import { DEFAULT_COMMON_NAME, type LocalhostCertificates } from "../model/localhost-ca.ts";
import type { Balancer } from "./balancer.ts";
import { type Client, type PortContext, RequestHandler } from "./call.ts";
import { isInNetworks } from "./request.ts";
import type { Router } from "./router.ts";
import type { Telemetry } from "./telemetry.ts";

const log = logger("gateway");

/** State and settings shared by all listening ports. */
export interface DataPath {
  readonly balancer: Balancer;
  readonly telemetry: Telemetry;
  readonly monitor?: PortContext["monitor"];
  /** This and the two limits are replaced when the settings change. */
  trustedProxies: readonly Network[];
  maxHeaderBytes: number;
  /** Milliseconds; 0 is no limit. */
  clientTimeout: number;
  /**
   * Returns the client's IP, if kube-proxy has relayed a connection to this port.
   * @param source the connection's "ip:port"
   */
  readonly relayedClient?: (source: string, port: number) => string | undefined;
  readonly onUnknownClient?: PortContext["onUnknownClient"];
  /** For names below localhost that have no configured certificate. */
  readonly localhostCertificates?: LocalhostCertificates | undefined;
}

export interface PortOptions {
  readonly tls: boolean;
  /** The Service port that clients connect to, if a Service forwards to this listening port. */
  readonly publicPort?: number;
  readonly fallbackPorts?: PortContext["fallbackPorts"];
}

const DAY = 86_400_000;
/**
 * An upgrade to one of these is ignored, because requests on the upgraded connection would bypass
 * the routes.
 */
const HTTP_UPGRADE = /(^|,)\s*(h2|http\/|tls\b)/;
const contexts = new WeakMap<KeyPair, SecureContext | undefined>();
let selfSigned: KeyPair | undefined;

/** A self-signed certificate for clients whose SNI name matches no configured certificate. */
function defaultCertificate(): KeyPair {
  const now = Date.now();
  selfSigned ??= issueCertificate({
    commonName: DEFAULT_COMMON_NAME,
    hosts: ["localhost"],
    notBefore: new Date(now - DAY),
    notAfter: new Date(now + 365 * DAY),
  });
  return selfSigned;
}

function contextOf(pair: KeyPair): SecureContext | undefined {
  if (contexts.has(pair)) return contexts.get(pair);
  contexts.set(pair, undefined);
  try {
    contexts.set(pair, createSecureContext({ cert: pair.cert, key: pair.key }));
  } catch (error) {
    log.error("Failed to load a TLS certificate; using the default one", error);
  }
  return contexts.get(pair);
}

export class Port implements PortContext {
  router: Router;
  readonly tls: boolean;
  readonly balancer: Balancer;
  readonly telemetry: Telemetry;
  readonly monitor: PortContext["monitor"];
  bodyTimeout: number;
  trustedProxies: readonly Network[];
  readonly fallbackPorts: PortContext["fallbackPorts"];
  readonly onUnknownClient: PortContext["onUnknownClient"];
  /** Set by `listen`. */
  number = 0;
  readonly #dataPath: DataPath;
  readonly #publicPort: number | undefined;
  #clients = new WeakMap<Peer, Client>();
  #listeners: Http2Listener[] = [];
  /** The certificate for clients without SNI. */
  #certificate: KeyPair | undefined;

  constructor(dataPath: DataPath, router: Router, { tls, publicPort, fallbackPorts }: PortOptions) {
    this.router = router;
    this.tls = tls;
    this.balancer = dataPath.balancer;
    this.telemetry = dataPath.telemetry;
    this.monitor = dataPath.monitor;
    this.bodyTimeout = dataPath.clientTimeout;
    this.trustedProxies = dataPath.trustedProxies;
    this.fallbackPorts = fallbackPorts;
    this.onUnknownClient = dataPath.onUnknownClient;
    this.#dataPath = dataPath;
    this.#publicPort = publicPort;
  }

  /**
   * Listens on all the hosts or none; rejects with the system's error.
   * @param port 0 picks a free one
   */
  async listen(hosts: readonly string[], port: number): Promise<void> {
    if (this.tls) this.#certificate = this.#certificateWithoutSni();
    this.number = port;
    try {
      for (const host of hosts) {
        const listener = await listen({ host, port: this.number }, this.#options());
        this.#listeners.push(listener);
        this.number = (listener.address as { port: number }).port;
      }
    } catch (error) {
      await this.close(0);
      throw error;
    }
  }

  async update(router: Router): Promise<void> {
    this.router = router;
    if (this.trustedProxies !== this.#dataPath.trustedProxies) this.#clients = new WeakMap();
    this.trustedProxies = this.#dataPath.trustedProxies;
    this.bodyTimeout = this.#dataPath.clientTimeout;
    for (const listener of this.#listeners) listener.useLimits(this.#limits());
    const certificate = this.tls ? this.#certificateWithoutSni() : undefined;
    if (!certificate || certificate === this.#certificate) return;
    this.#certificate = certificate;
    for (const listener of this.#listeners)
      await listener.useCertificate({ cert: certificate.cert, key: certificate.key });
  }

  /** Frees the port at once. @param grace milliseconds for the requests in flight */
  async close(grace: number): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close(grace)));
  }

  #certificateWithoutSni(): KeyPair {
    const configured = this.router.certificate("");
    return configured && contextOf(configured) ? configured : defaultCertificate();
  }

  #limits(): Pick<ListenOptions, "limits" | "maxHeaderListSize"> {
    const { maxHeaderBytes, clientTimeout } = this.#dataPath;
    const timeout = clientTimeout || Number.POSITIVE_INFINITY;
    return {
      maxHeaderListSize: maxHeaderBytes,
      limits: {
        handshakeTimeout: timeout,
        maxIdle: timeout,
        stallTimeout: timeout,
        stallBytes: 0,
        lingerTimeout: timeout,
      },
    };
  }

  #options(): ListenOptions {
    const request = (exchange: Exchange, fields: readonly string[], end: boolean, peer: Peer) =>
      new RequestHandler(this, exchange, this.#clientOf(peer)).start(fields, end);
    return {
      ...this.#limits(),
      proxy: true,
      maxConcurrentStreams: 250,
      tcpKeepAlive: 60_000,
      ...(this.#certificate && {
        tls: { cert: this.#certificate.cert, key: this.#certificate.key },
      }),
      certificateFor: (name) => {
        const host = name.toLowerCase();
        const certificate =
          this.router.certificate(host) ?? this.#dataPath.localhostCertificates?.for(host);
        return certificate && contextOf(certificate);
      },
      request: (stream, fields, end, peer) => request(stream, fields, end, peer) ?? discard,
      request1: request,
      upgrades: {
        supports: (protocol) => !HTTP_UPGRADE.test(protocol),
        accept(socket, fields, head, peer, headerCasing) {
          const exchange = new UpgradeExchange(socket, head, headerCasing);
          exchange.start(
            request(exchange, fields, false, peer),
            Number(fieldValue(fields, "content-length") ?? 0),
          );
        },
      },
    };
  }

  #clientOf(peer: Peer): Client {
    let client = this.#clients.get(peer);
    if (!client) {
      const relayed = this.#publicPort && this.#dataPath.relayedClient?.(peer.address, this.number);
      const ip = relayed || ipOf(peer.address);
      client = {
        ip,
        trusted: isInNetworks(ip, this.trustedProxies),
        scheme: this.tls ? "https" : "http",
        port: this.#publicPort ?? this.number,
        serverName: this.tls ? peer.serverName?.toLowerCase() : undefined,
      };
      this.#clients.set(peer, client);
    }
    return client;
  }
}

/** Keeps an HTTP/2 stream open while the gateway's own response waits for flow control. */
const discard = { headers() {}, data() {}, failed() {} };
