// Runs the filters of a target on a request.
import { randomBytes } from "node:crypto";
import type { Network } from "../../api/rules/ip.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { ProxyRequest } from "../../rpc/proxy/request.ts";
import type {
  Backend,
  FilterStep,
  HeaderChange,
  PathMatch,
  RuleSource,
  Target,
} from "../model/table.ts";
import type { Variables } from "../model/template.ts";
import { applyStep, type StepContext } from "./annotation-filters.ts";
import { changeHeaders, changePath, corsChange, isPreflight, redirectLocation } from "./filters.ts";
import { type ClientConnection, realClientOf } from "./request.ts";
import type { RequestAttributes } from "./router.ts";

interface PortSettings {
  readonly trustedProxies: readonly Network[];
  readonly fallbackPorts?: StepContext["fallbackPorts"];
}

export class FilterContext implements StepContext {
  readonly request: ProxyRequest;
  readonly attributes: RequestAttributes;
  readonly connection: ClientConnection;
  readonly fallbackPorts: StepContext["fallbackPorts"];
  readonly #computeVariables: () => Variables;
  #variables: Variables | undefined;

  constructor(
    request: ProxyRequest,
    attributes: RequestAttributes,
    source: RuleSource,
    { backend }: Target,
    connection: ClientConnection,
    port: PortSettings,
  ) {
    this.request = request;
    this.attributes = attributes;
    this.connection = connection;
    this.fallbackPorts = port.fallbackPorts;
    const { authority, headers } = request;
    this.#computeVariables = () => {
      const { method, host, path, query } = attributes;
      const { ip, scheme } = realClientOf(headers, connection, port.trustedProxies);
      const id = fieldValue(headers, "x-request-id") || randomBytes(16).toString("hex");
      const service = typeof backend === "number" ? "" : (backend.service.split("/")[1] ?? "");
      const owner = { namespace: source.namespace, ingress: source.name, service };
      return {
        id,
        method,
        scheme,
        authority,
        host,
        port: connection.port,
        ip,
        path,
        query,
        headers,
        ...owner,
      };
    };
  }

  get budget(): RequestAttributes {
    return this.attributes;
  }

  /**
   * The nginx variables of the request, before any filter ran. Computed lazily, because only
   * Ingress annotations use them.
   */
  get variables(): Variables {
    this.#variables ??= this.#computeVariables();
    return this.#variables;
  }
}

export interface FilterResult {
  /** The head of a response that replaces the backend's. */
  readonly response: readonly string[] | undefined;
  readonly responseChanges: readonly HeaderChange[];
  /** The copies of the request for RequestMirror filters. */
  readonly mirrorRequests: readonly (readonly [Backend, ProxyRequest])[];
}

/**
 * Applies the filters in order, modifying `context.request` in place.
 * @param match the path match of the rule that the request was routed by
 * @throws {BadRequest}
 */
export function applyFilters(
  steps: readonly FilterStep[],
  match: PathMatch,
  context: FilterContext,
): FilterResult {
  const { request, attributes, connection, fallbackPorts } = context;
  const responseChanges: HeaderChange[] = [];
  const mirrorRequests: [Backend, ProxyRequest][] = [];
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
        if (step.path)
          request.path = changePath(attributes.path, match, step.path) + attributes.query;
        break;
      case "redirect":
        response ??= [
          ":status",
          String(step.redirect.statusCode),
          "location",
          redirectLocation(step.redirect, attributes, match, connection, fallbackPorts),
        ];
        break;
      case "cors":
        responseChanges.push(corsChange(step.cors, attributes));
        if (isPreflight(attributes)) response = [":status", "204"];
        break;
      case "mirror":
        if (Math.random() < step.fraction) mirrorRequests.push([step.backend, { ...request }]);
        break;
      default: {
        const result = applyStep(step, context);
        if (result?.responseChange) responseChanges.push(result.responseChange);
        response ??= result?.response;
      }
    }
  }
  return { response, responseChanges, mirrorRequests };
}
