// Validates FlowSchemas and PriorityLevelConfigurations (pkg/apis/flowcontrol/validation).

import { deepEqual, duplicateIndexes } from "../equal.ts";
import type * as flowcontrol from "../gen/flowcontrol/v1.ts";
import { dns1123Label, dns1123Subdomain } from "../names.ts";
import type { Errors } from "./errors.ts";
import { mandatoryFlowSchemas, mandatoryPriorityLevels } from "./mandatory-flow-control.ts";

const ALL = "*";
const verbs = [
  "create",
  "delete",
  "deletecollection",
  "get",
  "list",
  "patch",
  "proxy",
  "update",
  "watch",
];
const MAX_QUEUES = 10_000_000;
/** The bits of a flow's 64-bit hash that shuffle sharding may use. */
const HASH_BITS = 60;

function validateSubject(s: flowcontrol.Subject, field: string, errors: Errors): void {
  const kinds = { Group: "group", ServiceAccount: "serviceAccount", User: "user" } as const;
  const memberKey = kinds[s.kind as keyof typeof kinds];
  if (!memberKey) return errors.notSupported(`${field}.kind`, s.kind ?? "", Object.keys(kinds));
  const member = s[memberKey];
  const at = `${field}.${memberKey}`;
  if (!member) errors.required(at, `${memberKey} is required when subject kind is '${s.kind}'`);
  else if (!member.name) errors.required(`${at}.name`);
  else if (memberKey === "serviceAccount" && member.name !== ALL)
    errors.invalidEach(`${at}.name`, member.name, dns1123Subdomain(member.name));
  if (memberKey === "serviceAccount" && s.serviceAccount) {
    const { namespace } = s.serviceAccount;
    if (namespace) errors.invalidEach(`${at}.namespace`, namespace, dns1123Label(namespace));
    else errors.required(`${at}.namespace`, "must specify namespace for service account");
  }
  for (const [kind, other] of Object.entries(kinds))
    if (other !== memberKey && s[other])
      errors.forbidden(
        `${field}.${other}`,
        `${other} is forbidden when subject kind is not '${kind}'`,
      );
}

/** Validates that a list is not empty, and that a wildcard is its only entry. */
function validateList(
  values: readonly string[] | undefined,
  field: string,
  [missing, others]: readonly [string, string],
  errors: Errors,
): void {
  if (!values?.length) errors.required(field, missing);
  else if (values.length > 1 && values.includes(ALL))
    errors.invalid(field, values, `if '*' is present, must not specify other ${others}`);
}

function validateVerbList(
  values: readonly string[] | undefined,
  field: string,
  errors: Errors,
): void {
  validateList(values, field, ["verbs must contain at least one value", "verbs"], errors);
  if (!values?.includes(ALL) && values?.some((v) => !verbs.includes(v)))
    errors.notSupported(field, values, verbs);
}

function pathProblem(path: string): string | undefined {
  if (path === "") return "must not be empty";
  if (path === "/") return undefined;
  if (!path.startsWith("/")) return "must start with slash";
  if (path.includes(" ")) return "must not contain white-space";
  if (path.includes("//")) return "must not contain double slash";
  const wildcards = path.split(ALL).length - 1;
  return wildcards > 1 || (wildcards === 1 && !path.endsWith(`/${ALL}`))
    ? "wildcard can only do suffix matching"
    : undefined;
}

function validateRule(r: flowcontrol.PolicyRulesWithSubjects, field: string, errors: Errors): void {
  if (!r.subjects?.length)
    errors.required(`${field}.subjects`, "subjects must contain at least one value");
  (r.subjects ?? []).forEach((s, i) => validateSubject(s, `${field}.subjects[${i}]`, errors));
  if (!r.resourceRules?.length && !r.nonResourceRules?.length)
    errors.required(
      field,
      "at least one of resourceRules and nonResourceRules has to be non-empty",
    );
  (r.resourceRules ?? []).forEach((rule, i) => {
    const at = `${field}.resourceRules[${i}]`;
    validateVerbList(rule.verbs, `${at}.verbs`, errors);
    validateList(
      rule.apiGroups,
      `${at}.apiGroups`,
      ["resource rules must supply at least one api group", "api groups"],
      errors,
    );
    validateList(
      rule.resources,
      `${at}.resources`,
      ["resource rules must supply at least one resource", "resources"],
      errors,
    );
    const namespaces = rule.namespaces ?? [];
    if (namespaces.length === 0 && !rule.clusterScope)
      errors.required(
        `${at}.namespaces`,
        "resource rules that are not cluster scoped must supply at least one namespace",
      );
    else if (namespaces.includes(ALL))
      validateList(namespaces, `${at}.namespaces`, ["", "namespaces"], errors);
    else
      namespaces.forEach((n, j) => {
        for (const problem of dns1123Label(n))
          errors.invalid(
            `${at}.namespaces[${j}]`,
            n,
            `each member of this list must be '*' or a DNS-1123 label; ${problem}`,
          );
      });
  });
  (r.nonResourceRules ?? []).forEach((rule, i) => {
    const at = `${field}.nonResourceRules[${i}]`;
    validateVerbList(rule.verbs, `${at}.verbs`, errors);
    validateList(
      rule.nonResourceURLs,
      `${at}.nonResourceURLs`,
      ["nonResourceURLs must contain at least one value", "non-resource URLs"],
      errors,
    );
    if (rule.nonResourceURLs?.includes(ALL)) return;
    (rule.nonResourceURLs ?? []).forEach((path, j) => {
      const problem = pathProblem(path);
      if (problem) errors.invalid(`${at}.nonResourceURLs[${j}]`, path, problem);
    });
  });
}

export function validateFlowSchema(
  { metadata, spec }: flowcontrol.FlowSchema,
  errors: Errors,
): void {
  const {
    matchingPrecedence: order = 0,
    distinguisherMethod: method,
    priorityLevelConfiguration: level,
    rules,
  } = spec ?? {};
  const at = "spec.matchingPrecedence";
  if (order <= 0) errors.invalid(at, order, "must be a positive value");
  if (order > 10_000) errors.invalid(at, order, "must not be greater than 10000");
  if (order === 1 && metadata.name !== "exempt")
    errors.invalid(at, order, "only the schema named 'exempt' may have matchingPrecedence 1");
  if (method && !["ByUser", "ByNamespace"].includes(method.type))
    errors.notSupported("spec.distinguisherMethod.type", method, ["ByNamespace", "ByUser"]);
  if (level?.name)
    errors.invalidEach(
      "spec.priorityLevelConfiguration.name",
      level.name,
      dns1123Subdomain(level.name),
    );
  else errors.required("spec.priorityLevelConfiguration.name", "must reference a priority level");
  (rules ?? []).forEach((r, i) => validateRule(r, `spec.rules[${i}]`, errors));
  const mandatorySpec = mandatoryFlowSchemas.get(metadata.name ?? "");
  if (mandatorySpec && !deepEqual(spec, mandatorySpec))
    errors.invalid("spec", spec, `spec of '${metadata.name}' must equal the fixed value`);
}

/** The bits of entropy that shuffle sharding needs for this hand size and number of queues. */
export const entropyBits = (deckSize: number, handSize: number): number =>
  Math.ceil(Math.log2(deckSize) * handSize);

function validateQueuing(
  { queues = 0, handSize = 0, queueLengthLimit: limit = 0 }: flowcontrol.QueuingConfiguration,
  field: string,
  errors: Errors,
): void {
  if (limit <= 0) errors.invalid(`${field}.queueLengthLimit`, limit, "must be positive");
  if (queues <= 0) errors.invalid(`${field}.queues`, queues, "must be positive");
  else if (queues > MAX_QUEUES)
    errors.invalid(`${field}.queues`, queues, `must not be greater than ${MAX_QUEUES}`);
  const at = `${field}.handSize`;
  if (handSize <= 0) errors.invalid(at, handSize, "must be positive");
  else if (handSize > queues)
    errors.invalid(at, handSize, `should not be greater than queues (${queues})`);
  else if (entropyBits(queues, handSize) > HASH_BITS)
    errors.invalid(
      at,
      handSize,
      `required entropy bits of deckSize ${queues} and handSize ${handSize} should not be greater than ${HASH_BITS}`,
    );
}

function validateLendablePercent(percent: number | undefined, field: string, errors: Errors): void {
  if (percent !== undefined && !(percent >= 0 && percent <= 100))
    errors.invalid(field, percent, "must be between 0 and 100, inclusive");
}

function validateLimited(l: flowcontrol.LimitedPriorityLevelConfiguration, errors: Errors): void {
  const at = "spec.limited";
  const {
    nominalConcurrencyShares: shares = 0,
    limitResponse: response,
    borrowingLimitPercent: borrowing = 0,
  } = l;
  if (shares < 0)
    errors.invalid(`${at}.nominalConcurrencyShares`, shares, "must be a non-negative integer");
  const queues = `${at}.limitResponse.queuing`;
  if (response?.type === "Reject") {
    if (response.queuing)
      errors.forbidden(queues, "must be nil if limited.limitResponse.type is not Limited");
  } else if (response?.type !== "Queue") {
    validateUnknownType(response?.type, `${at}.limitResponse.type`, ["Queue", "Reject"], errors);
    validateUnselectedMember(response?.queuing, queues, errors);
  } else if (response.queuing) validateQueuing(response.queuing, queues, errors);
  else errors.required(queues, "must not be empty if limited.limitResponse.type is Limited");
  validateLendablePercent(l.lendablePercent, `${at}.lendablePercent`, errors);
  if (borrowing < 0)
    errors.invalid(
      `${at}.borrowingLimitPercent`,
      borrowing,
      "if specified, must be a non-negative integer",
    );
}

export function validatePriorityLevel(
  { metadata, spec }: flowcontrol.PriorityLevelConfiguration,
  errors: Errors,
): void {
  const { type = "", exempt } = spec ?? {};
  if ((metadata.name === "exempt") !== (type === "Exempt"))
    errors.invalid("spec.type", type, "must be 'Exempt' if and only if `name` is 'exempt'");
  if (type === "Exempt") {
    if (spec.limited) errors.forbidden("spec.limited", "must be nil if the type is not Limited");
    const shares = exempt?.nominalConcurrencyShares ?? 0;
    if (shares < 0)
      errors.invalid(
        "spec.exempt.nominalConcurrencyShares",
        shares,
        "must be a non-negative integer",
      );
    validateLendablePercent(exempt?.lendablePercent, "spec.exempt.lendablePercent", errors);
  } else if (type === "Limited") {
    if (exempt) errors.forbidden("spec.exempt", "must be nil if the type is Limited");
    if (spec.limited) validateLimited(spec.limited, errors);
    else errors.required("spec.limited", "must not be empty when type is Limited");
  } else {
    validateUnknownType(type, "spec.type", ["Exempt", "Limited"], errors);
    for (const key of ["exempt", "limited"] as const)
      validateUnselectedMember(spec?.[key], `spec.${key}`, errors);
  }
  const mandatorySpec = mandatoryPriorityLevels.get(metadata.name ?? "");
  if (
    mandatorySpec &&
    !deepEqual(
      mandatorySpec.exempt ? { ...spec, exempt: mandatorySpec.exempt } : spec,
      mandatorySpec,
    )
  )
    errors.invalid(
      "spec",
      spec,
      `spec of '${metadata.name}' ${mandatorySpec.exempt ? "except the 'spec.exempt' field " : ""}must equal the fixed value`,
    );
}

function validateUnknownType(
  type: string | undefined,
  field: string,
  supported: readonly string[],
  errors: Errors,
): void {
  if (!type && errors.gates.has("FlowControlTypeRequired")) errors.required(field);
  else errors.notSupported(field, type ?? "", supported);
}

/** Validates a member of a union whose type is unknown. */
function validateUnselectedMember(member: object | undefined, field: string, errors: Errors): void {
  if (member && errors.gates.has("FlowControlUnselectedMember"))
    errors.forbidden(field, "must be nil unless the type selects it");
}

/** Validates the status of a FlowSchema or a PriorityLevelConfiguration. */
export function validateFlowControlStatus(
  conditions: readonly { type?: string }[] = [],
  errors: Errors,
): void {
  const repeated = duplicateIndexes(conditions.map(({ type = "" }) => type));
  conditions.forEach(({ type }, i) => {
    if (repeated.has(i)) errors.duplicate(`status.conditions[${i}].type`, type);
    if (!type) errors.required(`status.conditions[${i}].type`);
  });
}
