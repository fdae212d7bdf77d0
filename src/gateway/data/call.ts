// One request on its way through the gateway: routed, filtered, and forwarded or answered here.
import { reasons } from "../../rpc/http1/exchange.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import { type Destination, type ForwardPolicy, forward } from "../../rpc/proxy/forward.ts";
import type { Origin } from "../../rpc/proxy/origin.ts";
import { type ProxyRequest, readRequest } from "../../rpc/proxy/request.ts";
import type { Backend, HeaderChange, Rule, Source, Target } from "../model/table.ts";
import type { Balancer, Pool } from "./balancer.ts";
import { changeHeaders, changePath, corsChange, isPreflight, locationOf } from "./filters.ts";
import { Mirror, mirrored } from "./mirror.ts";
import { type Arrival, attributesOf, withForwarded } from "./request.ts";
import type { RequestAttributes, Router } from "./router.ts";
import type { Outcome, Telemetry } from "./telemetry.ts";

/** What the requests on one port share. */
export interface PortContext {
  readonly router: Router;
  readonly balancer: Balancer;
  readonly telemetry: Telemetry;
  /** Milliseconds that a client may pause in a request's body. */
  readonly bodyTimeout: number;
  /** Maps 80 and 443 to the fallback ports that are used in their place. */
  readonly ports?: ReadonlyMap<number, number> | undefined;
}

export interface Client extends Arrival {
  /** The SNI name, in lower case. */
  readonly serverName: string | undefined;
}

/** Maps HTTP statuses to gRPC codes. All others are UNAVAILABLE. */
const grpcCodes: Readonly<Record<number, string>> = { 400: "13", 404: "12", 504: "4" };
const invalidRequest: ProxyRequest = { method: "", path: "", authority: "", headers: [] };
const noPolicy: ForwardPolicy = {};

function chooseTarget(targets: readonly Target[]): Target {
  if (targets.length === 1) return targets[0]!;
  let left = Math.random() * targets.reduce((sum, { weight }) => sum + weight, 0);
  for (const target of targets) {
    left -= target.weight;
    if (left < 0) return target;
  }
  return targets.at(-1)!;
}

export class Call implements Destination, Outcome {
  readonly started = performance.now();
  request = invalidRequest;
  http2 = false;
  policy = noPolicy;
  bodyTimeout = 0;
  source: Source | undefined;
  status = 499;
  readonly #port: PortContext;
  readonly #exchange: Exchange;
  readonly #client: Client;
  #subject: RequestAttributes | undefined;
  #pool: Pool | undefined;
  #origin: Origin | undefined;
  #responseChanges: HeaderChange[] | undefined;

  constructor(port: PortContext, exchange: Exchange, client: Client) {
    this.#port = port;
    this.#exchange = exchange;
    this.#client = client;
    port.telemetry.active++;
  }

  /** Returns the listener for the rest of the request, or nothing if it has been answered. */
  start(fields: readonly string[], end: boolean): StreamListener | undefined {
    const request = readRequest(fields);
    const subject = request && attributesOf(request);
    if (!request || !subject) return this.#refuse(400);
    this.request = request;
    this.#subject = subject;
    const rule = this.#port.router.match(subject, this.#client.serverName);
    if (rule === undefined) return this.#refuse(404, "no Ingress or route matches this host and path");
    if (rule === "misdirected") return this.#refuse(421);
    if (rule === "too long") return this.#refuse(400, "the path, a header or a parameter is too long for a route's regular expression");
    request.path = subject.path + subject.query;
    request.headers = withForwarded(request, this.#client);
    const listener = this.#serve(rule, subject, end);
    if (listener && !end) this.#sendContinue(fields);
    return listener;
  }

  #serve({ action, match }: Rule, subject: RequestAttributes, end: boolean): StreamListener | undefined {
    const { request } = this;
    const { filters, backend } = chooseTarget(action.targets);
    const isUpgrade = !end && fieldValue(request.headers, "upgrade") !== undefined;
    this.source = action.source;
    if (action.refusal) return this.#refuse(503, action.refusal);
    let directResponse: string[] | undefined;
    let copies: [Backend, ProxyRequest][] | undefined;
    for (const step of filters) {
      switch (step.type) {
        case "requestHeaders":
          request.headers = changeHeaders(request.headers, step.change);
          break;
        case "responseHeaders":
          this.#changeResponse(step.change);
          break;
        case "rewrite":
          request.authority = step.hostname ?? request.authority;
          if (step.path) request.path = changePath(subject.path, match.path, step.path) + subject.query;
          break;
        case "redirect":
          directResponse ??= [
            ":status",
            String(step.redirect.statusCode),
            "location",
            locationOf(step.redirect, subject, match.path, this.#client, this.#port.ports),
          ];
          break;
        case "cors":
          this.#changeResponse(corsChange(step.cors, subject));
          if (isPreflight(subject)) directResponse = [":status", "204"];
          break;
        case "mirror":
          if (!isUpgrade && Math.random() < step.share) copies = [...(copies ?? []), [step.backend, { ...request }]];
      }
    }
    if (directResponse) return this.#respondDirectly(directResponse);
    if (typeof backend === "number") return this.#refuse(backend, "the backend reference is missing or invalid");
    this.#pool = this.#port.balancer.pool(backend);
    this.http2 = !isUpgrade && (subject.grpc || backend.protocol === "h2c");
    this.policy = action.policy;
    // Upgraded connections and gRPC streams may be idle indefinitely.
    this.bodyTimeout = isUpgrade || subject.grpc ? 0 : this.#port.bodyTimeout;
    const listener = forward(this.#exchange, end, this);
    if (!copies) return listener;
    const mirrors = copies.map(([to, copy]) => this.#mirror(to, copy, end));
    return mirrored(listener, mirrors);
  }

  #mirror(backend: Backend, request: ProxyRequest, end: boolean): Mirror {
    const pool = this.#port.balancer.pool(backend);
    return new Mirror(end, {
      request,
      http2: this.#subject!.grpc || backend.protocol === "h2c",
      pick: (failed) => pool.pick(this.#client.ip, failed),
    });
  }

  #changeResponse(change: HeaderChange): void {
    this.#responseChanges = [...(this.#responseChanges ?? []), change];
  }

  #sendContinue(fields: readonly string[]): void {
    // The HTTP/1.1 layer knows whether the client waits for 100 (Continue).
    if (this.#exchange.proceed) this.#exchange.proceed();
    else if (fieldValue(fields, "expect") === "100-continue") this.#exchange.sendHeaders([":status", "100"]);
  }

  // Destination

  pick(failed: Origin | undefined): Origin | undefined {
    if (failed) this.#port.telemetry.retried(this.source);
    this.#origin = this.#pool!.pick(this.#client.ip, failed);
    return this.#origin;
  }

  respond(fields: readonly string[]): readonly string[] {
    this.status = Number(fields[1]);
    return this.#responseChanges ? this.#responseChanges.reduce(changeHeaders, fields) : fields;
  }

  fail(status: number, error: Error): void {
    // The cause names addresses within the cluster, which are for the log only.
    this.#refuse(status, status === 503 ? "the Service has no ready endpoints" : undefined, error);
  }

  done(bytes: number, error?: Error): void {
    const { telemetry } = this.#port;
    telemetry.active--;
    telemetry.record(this, bytes, error);
  }

  describe(): Record<string, unknown> {
    // The query is left out: it often holds credentials.
    const { method = "", host = "", path = "" } = this.#subject ?? {};
    return { client: this.#client.ip, method, host, path, ...(this.#origin && { endpoint: this.#origin.address }) };
  }

  #respondDirectly(fields: readonly string[]): undefined {
    this.#exchange.sendHeaders(this.respond(fields), true);
    this.done(0);
  }

  #refuse(status: number, detail?: string, error?: Error): undefined {
    const text = `${status} ${reasons[status]}${detail ? `: ${detail}` : ""}`;
    const exchange = this.#exchange;
    if (this.#subject?.grpc) {
      exchange.sendHeaders(
        [":status", "200", "content-type", "application/grpc", "grpc-status", grpcCodes[status] ?? "14", "grpc-message", text],
        true,
      );
      this.status = status;
      return void this.done(0, error);
    }
    const body = Buffer.from(`${text}\n`);
    const isHead = this.request.method === "HEAD";
    exchange.sendHeaders(
      this.respond([":status", String(status), "content-type", "text/plain; charset=utf-8", "content-length", String(body.length)]),
      isHead,
    );
    if (!isHead) exchange.sendData(body, true);
    this.done(isHead ? 0 : body.length, error);
  }
}
