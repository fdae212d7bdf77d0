// The ABAC authorizer, whose policies are the lines of --authorization-policy-file
// (https://kubernetes.io/docs/reference/access-authn-authz/abac/).
import { type Fields, validateShape } from "../../../api/config/shape.ts";
import type * as rbac from "../../../api/gen/rbac/v1.ts";
import type { Attributes, Decision, UserInfo } from "../../model/request.ts";

/** An absent field matches only the empty string, and an absent user or group matches any. */
interface Policy {
  readonly user?: string;
  readonly group?: string;
  readonly readonly?: boolean;
  readonly apiGroup?: string;
  readonly resource?: string;
  readonly namespace?: string;
  readonly nonResourcePath?: string;
}

const VERSIONED = "abac.authorization.kubernetes.io/v1beta1";
const UNVERSIONED = "abac.authorization.kubernetes.io/v0";
const readVerbs: readonly string[] = ["get", "list", "watch"];
const everyone = { user: "", group: "system:authenticated" };

const typeFields: Fields = { apiVersion: "string", kind: "string" };
const sharedFields: Fields = {
  user: "string",
  group: "string",
  readonly: "boolean",
  resource: "string",
  namespace: "string",
};
const specFields: Fields = { ...sharedFields, apiGroup: "string", nonResourcePath: "string" };

/** In the format without a version, whatever a line leaves out matches everything. */
function fromUnversioned(value: unknown): Policy {
  const given = validateShape<Policy>(value, { ...typeFields, ...sharedFields }, "reject");
  const { user, group, namespace, resource } = given;
  return {
    ...given,
    ...(!user && !group && everyone),
    apiGroup: "*",
    namespace: namespace || "*",
    resource: resource || "*",
    nonResourcePath: namespace || resource ? "" : "*",
  };
}

/** Unlike upstream, refuses an unknown field: a misspelled `readonly` would grant writes. */
function parsePolicy(line: string): Policy {
  const value: unknown = JSON.parse(line);
  const type = validateShape<{ apiVersion?: string; kind?: string }>(
    value,
    { ...typeFields, "*": "any" },
    "reject",
  );
  const isKnown =
    type.kind === "Policy" && [VERSIONED, UNVERSIONED].includes(type.apiVersion ?? "");
  if ((type.apiVersion || type.kind) && !isKnown)
    throw new Error(`must be of kind Policy and apiVersion ${VERSIONED}`);
  const policy =
    type.apiVersion === VERSIONED
      ? validateShape<{ spec?: Policy }>(value, { ...typeFields, spec: specFields }, "reject").spec
      : fromUnversioned(value);
  // As upstream, a wildcard in either field replaces both, and never covers anonymous requests.
  return policy?.user === "*" || policy?.group === "*" ? { ...policy, ...everyone } : { ...policy };
}

const matches = (pattern = "", value = ""): boolean => pattern === "*" || pattern === value;

function allows(policy: Policy, { verb, resource, path }: Attributes): boolean {
  if (policy.readonly && !readVerbs.includes(verb)) return false;
  if (resource)
    return (
      matches(policy.namespace, resource.namespace) &&
      matches(policy.apiGroup, resource.group) &&
      matches(policy.resource, resource.resource)
    );
  const { nonResourcePath: pattern = "" } = policy;
  return pattern.endsWith("*") ? path.startsWith(pattern.replace(/\*+$/, "")) : path === pattern;
}

interface Line {
  readonly index: number;
  readonly policy: Policy;
}

export class AbacAuthorizer {
  readonly name = "abac";
  /** A request reads only the policies that name its user or one of its groups. */
  readonly #byUser = new Map<string, Line[]>();
  /** The policies without a user. */
  readonly #byGroup = new Map<string, Line[]>();

  /** @param text one JSON object per line. Throws an Error that names an invalid line. */
  constructor(text: string) {
    for (const [index, line] of text.split("\n").entries()) {
      if (/^\s*(#|$)/.test(line)) continue;
      try {
        const policy = parsePolicy(line);
        if (policy.user) this.#byUser.getOrInsert(policy.user, []).push({ index, policy });
        else if (policy.group) this.#byGroup.getOrInsert(policy.group, []).push({ index, policy });
      } catch (error) {
        throw new Error(`line ${index + 1}: ${(error as Error).message}`, { cause: error });
      }
    }
  }

  authorize(attributes: Attributes): Decision {
    const allowed = this.#linesOf(attributes.user).some(({ policy }) => allows(policy, attributes));
    return { allowed, reason: allowed ? "" : "No policy matched." };
  }

  rulesFor(user: UserInfo, namespace: string): rbac.PolicyRule[] {
    return this.#linesOf(user)
      .filter(({ policy }) => matches(policy.namespace, namespace))
      .sort((a, b) => a.index - b.index)
      .flatMap(({ policy: { readonly, apiGroup = "", resource, nonResourcePath } }) => {
        const verbs = readonly ? [...readVerbs] : ["*"];
        return [
          ...(resource ? [{ verbs, apiGroups: [apiGroup], resources: [resource] }] : []),
          ...(nonResourcePath ? [{ verbs, nonResourceURLs: [nonResourcePath] }] : []),
        ];
      });
  }

  #linesOf({ name, groups }: UserInfo): Line[] {
    const own = this.#byUser.get(name) ?? [];
    return own
      .filter(({ policy: { group } }) => !group || groups.includes(group))
      .concat(...Array.from(new Set(groups), (group) => this.#byGroup.get(group) ?? []));
  }
}
