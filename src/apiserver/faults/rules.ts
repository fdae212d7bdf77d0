// Matches fault injection rules against requests, and builds the errors that the rules inject.
import type { KubeObject } from "../../api/object.ts";
import { conflict, gone, StatusError, tooManyRequests } from "../../api/status.ts";
import { type FaultRule, type FaultVerb, verbsByFaultType } from "../../client/fault-rule.ts";
import type { Target } from "../../client/transport.ts";

/** The attributes of a resource request that fault rules match on. */
export interface FaultTarget extends Target {
  readonly user: string;
  /** The RBAC verb, such as "list" or "create". */
  readonly verb: string;
  /**
   * Whether the request continues from an earlier resource version, which can have expired: an open
   * or resumed watch, or a later page of a list.
   */
  readonly needsHistory: boolean;
}

interface Position {
  readonly resourceVersion?: string | undefined;
  readonly resourceVersionMatch?: string | undefined;
  readonly continue?: string | undefined;
}

/** Whether a list or a watch with these options needs the history of its resource. */
export function needsHistory(
  verb: string,
  { resourceVersion, resourceVersionMatch, continue: token }: Position,
): boolean {
  if (verb === "list") return Boolean(token) || resourceVersionMatch === "Exact";
  // With resourceVersionMatch, the watch requests initial events.
  return verb === "watch" && Number(resourceVersion) > 0 && !resourceVersionMatch;
}

/** The name in the body of a create, whose URL has none. */
export function nameInBody(body: unknown): string | undefined {
  const name = (body as Partial<KubeObject> | null | undefined)?.metadata?.name;
  return typeof name === "string" ? name : undefined;
}

export const isComponent = (user: string): boolean =>
  user.startsWith("system:") &&
  !user.startsWith("system:serviceaccount:") &&
  user !== "system:anonymous";

const allows = (values: readonly string[] | undefined, value = ""): boolean =>
  !values?.length || values.includes(value);

function isResource(pattern: string, { group, resource, subresource = "" }: Target): boolean {
  const [name, sub = ""] = pattern.split("/");
  return (
    (name === resource || name === `${resource}.${group}`) && (sub === "*" || sub === subresource)
  );
}

function typeApplies({ type, verbs }: FaultRule, request: FaultTarget): boolean {
  if (type === "expire") return request.needsHistory;
  if (verbsByFaultType[type]) return verbsByFaultType[type].includes(request.verb as FaultVerb);
  return (
    type !== "conflict" ||
    Boolean(verbs?.length) ||
    request.verb === "update" ||
    request.verb === "patch"
  );
}

/** A test sets up its object after it has added the rule, so a create must be asked for. */
function nameApplies(
  { names, verbs }: FaultRule,
  { verb, name, subresource }: FaultTarget,
): boolean {
  const isNamedInBody = verb === "create" && !subresource;
  return allows(names, isNamedInBody && !verbs?.includes("create") ? undefined : name);
}

export function matches(rule: FaultRule, request: FaultTarget): boolean {
  return (
    typeApplies(rule, request) &&
    (rule.users?.length ? rule.users.includes(request.user) : !isComponent(request.user)) &&
    allows(rule.verbs, request.verb) &&
    allows(rule.namespaces, request.namespace) &&
    nameApplies(rule, request) &&
    (!rule.resources?.length || rule.resources.some((pattern) => isResource(pattern, request)))
  );
}

/**
 * The Status reason for each HTTP code. Client helpers such as apierrors.IsNotFound classify errors
 * by their reason.
 */
const reasons: Readonly<Record<number, string>> = {
  400: "BadRequest",
  401: "Unauthorized",
  403: "Forbidden",
  404: "NotFound",
  405: "MethodNotAllowed",
  406: "NotAcceptable",
  409: "Conflict",
  410: "Gone",
  413: "RequestEntityTooLarge",
  415: "UnsupportedMediaType",
  422: "Invalid",
  429: "TooManyRequests",
  500: "InternalError",
  503: "ServiceUnavailable",
  504: "Timeout",
};

const MODIFIED =
  "the object has been modified; please apply your changes to the latest version and try again";

function defaultError(
  { type, code, retryAfterSeconds }: FaultRule,
  request: FaultTarget,
): StatusError | undefined {
  if (type === "conflict") return conflict(request, request.name ?? "", MODIFIED);
  if (type === "throttle")
    return tooManyRequests("Too many requests, please try again later.", retryAfterSeconds || 1);
  if (type === "expire") return gone("too old resource version");
  if (type !== "error" && type !== "lost") return undefined;
  const status = code || (type === "lost" ? 504 : 500);
  const failure = {
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message: "injected fault",
  };
  return new StatusError({
    ...failure,
    reason: reasons[status],
    code: status,
  } as StatusError["status"]);
}

/** The error that a rule injects, or undefined if its type injects none. */
export function errorOf(rule: FaultRule, request: FaultTarget): StatusError | undefined {
  const error = defaultError(rule, request);
  return error && rule.message
    ? new StatusError({ ...error.status, message: rule.message })
    : error;
}
