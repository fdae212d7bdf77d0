// Requests to the API server with the credentials of a kubeconfig.
import { readFileSync } from "node:fs";
import { type ClientRequest, request as httpRequest, type IncomingHttpHeaders } from "node:http";
import { request as httpsRequest } from "node:https";
import { connect as connectTcp, isIP } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import type { RestConfig } from "../../client/http.ts";
import { trusting } from "../../platform/crypto/trust.ts";

/** Only these request headers are forwarded, so the browser cannot choose credentials or impersonate. */
const forwardedHeaders = [
  "accept",
  "accept-encoding",
  "content-length",
  "content-type",
  "sec-websocket-key",
  "sec-websocket-protocol",
  "sec-websocket-version",
];

export class Upstream {
  readonly #config: RestConfig;
  readonly #url: URL;
  readonly #address: { host: string; port: number };
  /** Undefined for an http:// server. */
  readonly #tls: ConnectionOptions | undefined;

  /** Throws for a kubeconfig with a proxy-url. */
  constructor(config: RestConfig) {
    if (config.proxyUrl) throw new Error("the kubeconfig has a proxy-url, which the console does not support; use 'kubectl proxy'");
    this.#config = config;
    this.#url = new URL(config.server);
    const isTls = this.#url.protocol === "https:";
    const host = this.#url.hostname.replace(/^\[|\]$/g, "");
    const { ca, cert, key, tlsServerName = isIP(host) ? undefined : host, insecureSkipTlsVerify } = config;
    this.#address = { host, port: Number(this.#url.port) || (isTls ? 443 : 80) };
    this.#tls = isTls ? { ...trusting(ca), cert, key, servername: tlsServerName, rejectUnauthorized: !insecureSkipTlsVerify } : undefined;
  }

  /**
   * Starts a request, whose body the caller writes. Each request has its own connection, because the server may just
   * have closed an idle one.
   */
  request(method: string, target: string, given: IncomingHttpHeaders): ClientRequest {
    const options = { ...this.#address, ...this.#tls, method, path: this.#path(target), headers: this.#headers(given), agent: false };
    return (this.#tls ? httpsRequest : httpRequest)(options);
  }

  /** Sends a WebSocket handshake on a new connection, which then carries the server's response and all frames. */
  webSocket(target: string, given: IncomingHttpHeaders): Duplex {
    const headers = { ...this.#headers(given), host: this.#url.host, connection: "Upgrade", upgrade: "websocket" };
    const lines = Object.entries(headers).flatMap(([name, values]) => [values].flat().map((value) => `${name}: ${value}\r\n`));
    const socket = this.#tls ? connectTls({ ...this.#address, ...this.#tls }) : connectTcp(this.#address);
    socket.once(this.#tls ? "secureConnect" : "connect", () => socket.write(`GET ${this.#path(target)} HTTP/1.1\r\n${lines.join("")}\r\n`));
    return socket;
  }

  #path(target: string): string {
    return this.#url.pathname.replace(/\/+$/, "") + target;
  }

  #headers(given: IncomingHttpHeaders): Record<string, string | string[]> {
    const { tokenFile, token, username, password = "", impersonate } = this.#config;
    const bearer = tokenFile ? readFileSync(tokenFile, "utf8").trim() : token;
    const basic = username === undefined ? undefined : `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
    const all = {
      ...Object.fromEntries(forwardedHeaders.map((name) => [name, given[name]])),
      "user-agent": "kubun-console",
      authorization: bearer ? `Bearer ${bearer}` : basic,
      "impersonate-user": impersonate?.user,
      "impersonate-uid": impersonate?.uid,
      "impersonate-group": impersonate?.groups,
    };
    return Object.fromEntries(Object.entries(all).filter((entry): entry is [string, string | string[]] => Boolean(entry[1]?.length)));
  }
}
