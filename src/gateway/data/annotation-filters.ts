// Applies the filters from Ingress annotations to a request or its response. Pure.
import { HOST } from "../../rpc/http1/syntax.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { ProxyRequest } from "../../rpc/proxy/request.ts";
import { BadRequest } from "../model/errors.ts";
import { standardPorts } from "../model/host-ports.ts";
import { decodedPath, percentEncode } from "../model/paths.ts";
import type { AnnotationStep, HeaderChange, Pattern, StaticCors } from "../model/table.ts";
import { UNSAFE_IN_PATH, UNSAFE_IN_QUERY, type Variables } from "../model/template.ts";
import { chargeRegexCost, type RegexBudget } from "./budget.ts";
import { setHeaders } from "./filters.ts";

export interface StepContext {
  /** The filters modify this request in place. */
  readonly request: ProxyRequest;
  readonly variables: Variables;
  readonly budget: RegexBudget;
  /** Maps 80 and 443 to the fallback ports that are used in their place. */
  readonly fallbackPorts: ReadonlyMap<number, number> | undefined;
}

export interface StepResult {
  /** If set, the gateway sends this response instead of forwarding the request. */
  readonly response?: string[] | undefined;
  readonly responseChange?: HeaderChange;
}

const DOT_SEGMENT = /(^|\/)\.\.(\/|$)/;

/**
 * Builds a valid request target. Text from header values may contain spaces, tabs or "#", which
 * must be percent-encoded.
 */
export const toRequestTarget = (text: string): string =>
  percentEncode(text.startsWith("/") ? text : `/${text}`, /[\t #]/g);

/**
 * Builds a redirect response. If the URL has the request's own host, adds the fallback port that
 * replaces 80 or 443, if any.
 */
export function redirectTo(
  status: number,
  url: string,
  { variables, fallbackPorts }: Pick<StepContext, "variables" | "fallbackPorts">,
): string[] {
  const [origin = "", scheme, host] = /^(https?):\/\/([^/?#]*)/.exec(url) ?? [];
  const standard = standardPorts[scheme === "https" ? "https" : "http"];
  const port = (host === variables.host && fallbackPorts?.get(standard)) || standard;
  return [
    ":status",
    String(status),
    "location",
    port === standard ? url : `${origin}:${port}${url.slice(origin.length)}`,
  ];
}

function groupsOf(pattern: Pattern, { variables, budget }: StepContext): string[] | undefined {
  const path = decodedPath(variables.path);
  return chargeRegexCost(budget, pattern, path).groups(path);
}

const escapedAll = (groups: readonly string[] | undefined, characters: RegExp) =>
  groups?.map((group) => percentEncode(group, characters));

function setPath(step: AnnotationStep & { type: "setPath" }, context: StepContext): void {
  const groups = groupsOf(step.groups, context);
  if (!groups) return;
  const { variables, request } = context;
  const path = toRequestTarget(step.path(variables, escapedAll(groups, UNSAFE_IN_PATH)));
  // With the path "/app(.*)" and the target "/public/$1", "/app../secret" would leave the
  // directory.
  if (DOT_SEGMENT.test(decodedPath(path.split("?")[0]!)))
    throw new BadRequest("the rewritten path has a dot segment");
  const queries = [
    step.query?.(variables, escapedAll(groups, UNSAFE_IN_QUERY)),
    step.keepsQuery && variables.query.slice(1),
  ];
  const query = queries.filter(Boolean).join("&");
  request.path = query ? toRequestTarget(`${path}${path.includes("?") ? "&" : "?"}${query}`) : path;
}

function allowsOrigin(allowed: string, origin: string): boolean {
  const [before = "", after] = allowed.split("*");
  if (after === undefined) return origin === allowed;
  return (
    origin.startsWith(before) &&
    origin.endsWith(after) &&
    /^[a-z\d-]{1,63}$/.test(origin.slice(before.length, origin.length - after.length))
  );
}

function staticCors({ origins, headers }: StaticCors, variables: Variables): StepResult {
  const origin = origins ? (fieldValue(variables.headers, "origin") ?? "") : "*";
  const lowerCase = origin.toLowerCase();
  const add = origins ? ["vary", "Origin"] : [];
  if (origins && !origins.some((allowed) => allowsOrigin(allowed, lowerCase)))
    return { responseChange: { set: [], add, remove: [] } };
  return {
    responseChange: { set: ["access-control-allow-origin", origin, ...headers], add, remove: [] },
    response: variables.method === "OPTIONS" ? [":status", "204"] : undefined,
  };
}

/** @throws {BadRequest} */
export function applyStep(step: AnnotationStep, context: StepContext): StepResult | undefined {
  const { request, variables } = context;
  switch (step.type) {
    case "staticCors":
      return staticCors(step.cors, variables);
    case "redirectTo": {
      const groups = step.groups && escapedAll(groupsOf(step.groups, context), UNSAFE_IN_PATH);
      return { response: redirectTo(step.status, step.location(variables, groups), context) };
    }
    case "requireHttps": {
      if (variables.scheme === "https") return undefined;
      const url = `https://${variables.host}${variables.path}${variables.query}`;
      return {
        response: redirectTo(308, step.keepsTrailingSlash ? url : url.replace(/\/$/, ""), context),
      };
    }
    case "setHeaders":
      request.headers = setHeaders(
        request.headers,
        step.headers.flatMap(([name, value]) => [name, value(variables)]),
      );
      return undefined;
    case "setHost":
      request.authority = step.host(variables);
      if (!HOST.test(request.authority))
        throw new BadRequest("the Host for the backend is not valid");
      return undefined;
    case "setPath":
      return void setPath(step, context);
  }
}
