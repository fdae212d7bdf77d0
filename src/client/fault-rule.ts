// Fault injection as data, so that the library, the commands and proto/kubun/test describe a fault
// the same way.

export const faultTypes = [
  "error",
  "conflict",
  "throttle",
  "latency",
  "lost",
  "drop",
  "expire",
  "lag",
  "hold",
] as const;
export type FaultType = (typeof faultTypes)[number];

export const faultVerbs = [
  "get",
  "list",
  "watch",
  "create",
  "update",
  "patch",
  "delete",
  "deletecollection",
] as const;
export type FaultVerb = (typeof faultVerbs)[number];

/**
 * Selects API requests and describes the fault to inject into them. A request must match each of
 * `users`, `verbs`, `resources`, `namespaces` and `names` that is set and not empty.
 */
export interface FaultRule {
  /**
   * - `error` fails with the HTTP status `code`.
   * - `conflict` fails with 409 Conflict. Without `verbs`, it matches update and patch.
   * - `throttle` fails with 429 Too Many Requests and a Retry-After header.
   * - `latency` waits for `delayMs`, and then handles the request normally.
   * - `lost` applies a write, and then fails with 504 Timeout or the HTTP status `code`.
   * - `drop` closes open watches and every new watch.
   * - `expire` ends open watches with 410 Expired, and refuses new watches and paginated lists that
   *   continue from a resource version.
   * - `lag` delivers the events of open and new watches `delayMs` late.
   * - `hold` withholds the events of open and new watches until the rule is removed, or for
   *   `delayMs`.
   */
  readonly type: FaultType;
  /**
   * User names. By default, all but the cluster's components: users named "system:...", other than
   * service accounts.
   */
  readonly users?: readonly string[];
  readonly verbs?: readonly FaultVerb[];
  /**
   * Plural names, with an optional group and subresource: "pods", "deployments.apps",
   * "pods/status", "pods/*".
   */
  readonly resources?: readonly string[];
  readonly namespaces?: readonly string[];
  /** Object names. A create matches by the name in its body. */
  readonly names?: readonly string[];
  /** From 400 to 599. Default 500 for `error`, and 504 for `lost`. */
  readonly code?: number;
  /** Replaces the message of the Status. */
  readonly message?: string;
  /** For `throttle`. Default 1. */
  readonly retryAfterSeconds?: number;
  /**
   * Milliseconds of real time before the request fails or proceeds, before the watch is closed, or
   * by which watch events are delayed.
   */
  readonly delayMs?: number;
  /**
   * The rule stops after this many hits. The watches that are open when it is added count as one
   * hit.
   */
  readonly times?: number;
  /** Hits only every Nth matching request. Default 1. */
  readonly every?: number;
  /**
   * Affects the Nth matching request after the rule is added, and later requests too if `times` is
   * set. Open watches do not count.
   */
  readonly nth?: number;
}

/** An active fault rule. */
export interface InjectedFault {
  readonly id: number;
  readonly rule: FaultRule;
  /** How many requests the rule has affected. */
  readonly hits: number;
}

const MAX_NUMBER = 2 ** 31 - 1;
const RESOURCE = /^[a-z0-9]([-a-z0-9.]*[a-z0-9])?(\/([a-z]+|\*))?$/;

/**
 * The verbs to which each fault type can apply. A type that is not listed can apply to every verb.
 */
export const verbsByFaultType: Partial<Record<FaultType, readonly FaultVerb[]>> = {
  lost: ["create", "update", "patch", "delete", "deletecollection"],
  drop: ["watch"],
  expire: ["watch", "list"],
  lag: ["watch"],
  hold: ["watch"],
};

/** Throws a RangeError for an invalid or ineffective rule. */
export function checkFaultRule(rule: FaultRule): void {
  const { type, verbs = [], resources = [], code, retryAfterSeconds, delayMs } = rule;
  if (!faultTypes.includes(type))
    throw new RangeError(
      `type must be one of ${faultTypes.join(", ")}: got ${JSON.stringify(type)}`,
    );
  const allowed = verbsByFaultType[type] ?? faultVerbs;
  const verb = verbs.find((each) => !allowed.includes(each));
  if (verb !== undefined)
    throw new RangeError(
      `the verbs of ${type} must be among ${allowed.join(", ")}: got ${JSON.stringify(verb)}`,
    );
  const resource = resources.find((each) => !RESOURCE.test(each));
  if (resource !== undefined)
    throw new RangeError(
      `a resource must be a plural name such as pods, deployments.apps or pods/status: got ${JSON.stringify(resource)}`,
    );
  for (const field of ["code", "retryAfterSeconds", "delayMs", "times", "every", "nth"] as const) {
    const value = rule[field] ?? 0;
    if (!Number.isInteger(value) || value < 0 || value > MAX_NUMBER)
      throw new RangeError(`${field} must be a whole number from 0 to ${MAX_NUMBER}: got ${value}`);
  }
  if (code && type !== "error" && type !== "lost")
    throw new RangeError(`a status code applies only to the types error and lost, not to ${type}`);
  if (code && (code < 400 || code > 599))
    throw new RangeError(`the status code must be from 400 to 599: got ${code}`);
  if (retryAfterSeconds && type !== "throttle")
    throw new RangeError(`Retry-After applies only to the type throttle, not to ${type}`);
  if ((type === "latency" || type === "lag") && !delayMs)
    throw new RangeError(`the type ${type} needs a delay`);
}

/** Converts a protobuf rule, dropping fields that have default values. */
export function ruleOfMessage(message: { readonly type: string }): FaultRule {
  const given = Object.entries(message).filter(
    ([key, value]) => !key.startsWith("$") && (Array.isArray(value) ? value.length : value),
  );
  return { type: message.type, ...Object.fromEntries(given) } as FaultRule;
}

/** Converts a rule to a kubun.test.v1.Rule. */
export const messageOfRule = ({
  users = [],
  verbs = [],
  resources = [],
  namespaces = [],
  names = [],
  ...rest
}: FaultRule) => ({
  ...rest,
  users: [...users],
  verbs: [...verbs],
  resources: [...resources],
  namespaces: [...namespaces],
  names: [...names],
});
