// Runs the filters of a target on a request.
import { randomBytes } from "node:crypto";
import type { Network } from "../../api/rules/ip.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { ProxyRequest } from "../../rpc/proxy/request.ts";
import type { Backend, HeaderChange, PathMatch, Source, Step, Target } from "../model/table.ts";
import type { Variables } from "../model/template.ts";
import { applyStep, type StepContext } from "./annotation-filters.ts";
import { changeHeaders, changePath, corsChange, isPreflight, locationOf } from "./filters.ts";
import { type Arrival, originOf } from "./request.ts";
import type { RequestAttributes } from "./router.ts";

interface PortSettings {
  readonly trustedProxies: readonly Network[];
  readonly ports?: StepContext["ports"];
}

export class FilterContext implements StepContext {
  readonly request: ProxyRequest;
  readonly subject: RequestAttributes;
  readonly arrival: Arrival;
  readonly ports: StepContext["ports"];
  readonly #describe: () => Variables;
  #variables: Variables | undefined;

  constructor(
    request: ProxyRequest,
    subject: RequestAttributes,
    source: Source,
    { backend }: Target,
    arrival: Arrival,
    port: PortSettings,
  ) {
    this.request = request;
    this.subject = subject;
    this.arrival = arrival;
    this.ports = port.ports;
    const { authority, headers } = request;
    this.#describe = () => {
      const { method, host, path, query } = subject;
      const { ip, scheme } = originOf(headers, arrival, port.trustedProxies);
      const id = fieldValue(headers, "x-request-id") || randomBytes(16).toString("hex");
      const service = typeof backend === "number" ? "" : (backend.service.split("/")[1] ?? "");
      const owner = { namespace: source.namespace, ingress: source.name, service };
      return { id, method, scheme, authority, host, port: arrival.port, ip, path, query, headers, ...owner };
    };
  }

  get budget(): RequestAttributes {
    return this.subject;
  }

  /** The nginx variables of the request, before any filter ran. Computed lazily, because only Ingress annotations use them. */
  get variables(): Variables {
    this.#variables ??= this.#describe();
    return this.#variables;
  }
}

export interface Filtered {
  /** The head of a response that replaces the backend's. */
  readonly response: readonly string[] | undefined;
  readonly responseChanges: readonly HeaderChange[];
  /** The copies of the request for RequestMirror filters. */
  readonly copies: readonly (readonly [Backend, ProxyRequest])[];
}

/**
 * Applies the filters in order, modifying `context.request` in place.
 * @param match the path match of the rule that the request was routed by
 * @throws {BadRequest}
 */
export function applyFilters(steps: readonly Step[], match: PathMatch, context: FilterContext): Filtered {
  const { request, subject, arrival, ports } = context;
  const responseChanges: HeaderChange[] = [];
  const copies: [Backend, ProxyRequest][] = [];
  let response: string[] | undefined;
  for (const step of steps) {
    switch (step.type) {
      case "requestHeaders":
        request.headers = changeHeaders(request.headers, step.change);
        break;
      case "responseHeaders":
        responseChanges.push(step.change);
        break;
      case "rewrite":
        request.authority = step.hostname ?? request.authority;
        if (step.path) request.path = changePath(subject.path, match, step.path) + subject.query;
        break;
      case "redirect":
        response ??= [":status", String(step.redirect.statusCode), "location", locationOf(step.redirect, subject, match, arrival, ports)];
        break;
      case "cors":
        responseChanges.push(corsChange(step.cors, subject));
        if (isPreflight(subject)) response = [":status", "204"];
        break;
      case "mirror":
        if (Math.random() < step.share) copies.push([step.backend, { ...request }]);
        break;
      default: {
        const result = applyStep(step, context);
        if (result?.responseChange) responseChanges.push(result.responseChange);
        response ??= result?.response;
      }
    }
  }
  return { response, responseChanges, copies };
}
