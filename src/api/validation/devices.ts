// Validates device requests (pkg/apis/resource/validation). CEL expressions are not compiled here.

import { stringifyJson } from "../../platform/bigint-json.ts";
import type * as resource from "../gen/resource/v1.ts";
import { dns1123Label, dns1123Subdomain, labelValue, qualifiedName } from "../names.ts";
import {
  duplicatePath,
  taintEffects,
  validateCapacityAmounts,
  validateDriverName,
  validateQualifiedName,
} from "./device-slice.ts";
import type { Errors } from "./errors.ts";

const MAX_ITEMS = 32;
const MAX_SUBREQUESTS = 8;
const MAX_EXPRESSION_LENGTH = 10 * 1024;
const MAX_PARAMETERS_LENGTH = 10 * 1024;

type Request = resource.ExactDeviceRequest | resource.DeviceSubRequest;

const requestsOf = (claim: resource.DeviceClaim | undefined): readonly Request[] =>
  (claim?.requests ?? []).flatMap((r) => [
    ...(r.exactly ? [r.exactly] : []),
    ...(r.firstAvailable ?? []),
  ]);

export const setDeviceClaimDefaults = (claim: resource.DeviceClaim | undefined): void =>
  setRequestDefaults(requestsOf(claim));

export function setRequestDefaults(
  requests: readonly Pick<Request, "allocationMode" | "count" | "tolerations">[],
): void {
  for (const request of requests) {
    request.allocationMode ||= "ExactCount";
    if (request.allocationMode === "ExactCount") request.count ||= 1;
    for (const toleration of request.tolerations ?? []) toleration.operator ||= "Equal";
  }
}

export function validateSelectors(
  list: readonly resource.DeviceSelector[] | undefined,
  field: string,
  errors: Errors,
): void {
  if ((list?.length ?? 0) > MAX_ITEMS) return errors.tooMany(field, list!.length, MAX_ITEMS);
  (list ?? []).forEach(({ cel }, i) => {
    if (!cel) errors.required(`${field}[${i}].cel`);
    else if (cel.expression.length > MAX_EXPRESSION_LENGTH)
      errors.tooLong(`${field}[${i}].cel.expression`, MAX_EXPRESSION_LENGTH);
  });
}

export function validateClassConfigurations(
  list: readonly resource.DeviceConfiguration[] = [],
  field: string,
  errors: Errors,
): void {
  if (list.length > MAX_ITEMS) errors.tooMany(field, list.length, MAX_ITEMS);
  else list.forEach((item, i) => validateConfiguration(item, `${field}[${i}]`, errors));
}

export function validateConfiguration(
  { opaque }: resource.DeviceConfiguration,
  field: string,
  errors: Errors,
): void {
  if (!opaque) return errors.required(`${field}.opaque`);
  const { driver, parameters } = opaque;
  validateDriverName(driver, `${field}.opaque.driver`, errors);
  validateRawObject(parameters, `${field}.opaque.parameters`, errors);
}

/** Validates a driver's opaque data, which must be a small JSON object. */
export function validateRawObject(value: unknown, field: string, errors: Errors): void {
  if (value === undefined || value === null) errors.required(field);
  else if (stringifyJson(value).length > MAX_PARAMETERS_LENGTH)
    errors.tooLong(field, MAX_PARAMETERS_LENGTH);
  else if (typeof value !== "object" || Array.isArray(value))
    errors.invalid(field, "<value omitted>", "must be a valid JSON object");
}

function validateRequest(r: Request, field: string, errors: Errors): void {
  const { deviceClassName: name, allocationMode: mode = "", count = 0 } = r;
  if (!name) errors.required(`${field}.deviceClassName`);
  else errors.invalidEach(`${field}.deviceClassName`, name, dns1123Subdomain(name));
  validateSelectors(r.selectors, `${field}.selectors`, errors);
  if (mode === "All") {
    if (count !== 0)
      errors.invalid(`${field}.count`, count, "must not be specified when allocationMode is 'All'");
  } else if (mode !== "ExactCount")
    errors.notSupported(`${field}.allocationMode`, mode, ["All", "ExactCount"]);
  else if (count <= 0) errors.invalid(`${field}.count`, count, "must be greater than zero");
  r.tolerations?.forEach((item, i) =>
    validateToleration(item, `${field}.tolerations[${i}]`, errors),
  );
  if (r.capacity?.requests && errors.gates.has("DeviceAmountsValidated"))
    validateCapacityRequests(r.capacity.requests, `${field}.capacity.requests`, errors);
}

function validateCapacityRequests(
  requests: Readonly<Record<string, string>>,
  field: string,
  errors: Errors,
): void {
  validateCapacityAmounts(requests, field, errors);
  const count = Object.keys(requests).length;
  if (count > MAX_ITEMS) errors.tooMany(field, count, MAX_ITEMS);
}

function validateToleration(
  { key, operator = "Equal", value = "", effect }: resource.DeviceToleration,
  field: string,
  errors: Errors,
): void {
  const effects = taintEffects(errors);
  if (key) errors.invalidEach(`${field}.key`, key, qualifiedName(key));
  if (operator === "Equal") errors.invalidEach(`${field}.value`, value, labelValue(value));
  else if (operator !== "Exists")
    errors.notSupported(`${field}.operator`, operator, ["Equal", "Exists"]);
  else if (value) errors.invalid(`${field}.value`, value, "must be empty for operator `Exists`");
  if (effect && !effects.includes(effect)) errors.notSupported(`${field}.effect`, effect, effects);
}

function validateAttribute(name: string, field: string, errors: Errors): void {
  validateQualifiedName(name, field, errors);
  if (name.includes("/")) return;
  if (errors.gates.has("DeclarativeDeviceValidation"))
    errors.invalid(
      field,
      name,
      "a fully qualified name must be a domain and a name separated by a slash",
    );
  else if (name) errors.invalid(field, name, "must include a domain");
}

function validateConstraint(
  { matchAttribute, distinctAttribute }: resource.DeviceConstraint,
  field: string,
  errors: Errors,
): void {
  if (matchAttribute !== undefined)
    validateAttribute(matchAttribute, `${field}.matchAttribute`, errors);
  // From 1.37 on, declarative validation checks distinctAttribute even if matchAttribute is set
  // too.
  if (
    distinctAttribute !== undefined &&
    (matchAttribute === undefined || errors.gates.has("DeclarativeValidation"))
  )
    validateAttribute(distinctAttribute, `${field}.distinctAttribute`, errors);
  if (matchAttribute !== undefined || distinctAttribute !== undefined) return;
  if (errors.gates.allEnabled("DRAConsumableCapacity"))
    errors.required(
      field,
      'exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set',
    );
  else errors.required(`${field}.matchAttribute`);
}

/** The names of the requests, and "request/subrequest" for each subrequest. */
export function requestNames(claim: resource.DeviceClaim | undefined): Set<string> {
  const byName = new Map(
    claim?.requests?.map(({ name, firstAvailable = [] }) => [name, firstAvailable]),
  );
  return new Set(
    [...byName].flatMap(([name, choices]) => [
      name,
      ...choices.map((choice) => `${name}/${choice.name}`),
    ]),
  );
}

/** @param invalidEach see `requestNames` */
export function validateRequestReference(
  name: string,
  names: ReadonlySet<string>,
  field: string,
  errors: Errors,
): void {
  const segments = name.split("/");
  if (segments.length <= 2)
    for (const part of segments) errors.invalidEach(field, part, dns1123Label(part));
  if (!names.has(name) || segments.length > 2)
    errors.invalid(
      field,
      name,
      "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'",
    );
}

export function validateRequestReferences(
  list: readonly string[] = [],
  names: ReadonlySet<string>,
  field: string,
  errors: Errors,
): void {
  if (list.length > MAX_ITEMS) return errors.tooMany(field, list.length, MAX_ITEMS);
  list.forEach((name, i) => {
    if (list.indexOf(name) < i) errors.duplicate(`${field}[${i}]`, name);
    validateRequestReference(name, names, `${field}[${i}]`, errors);
  });
}

export function validateDeviceClaim(
  claim: resource.DeviceClaim | undefined,
  field: string,
  errors: Errors,
): void {
  // A required list is null if it was omitted.
  const [requests, constraints, config] = [
    claim?.requests ?? [],
    claim?.constraints ?? [],
    claim?.config ?? [],
  ];
  const names = requestNames(claim);
  const seen = new Set<string>();
  const validateUniqueName = (name: string, at: string, list: Set<string>) => {
    errors.invalidEach(`${at}.name`, name, dns1123Label(name));
    if (list.has(name)) errors.duplicate(duplicatePath(at, "name", errors), name);
    list.add(name);
  };
  for (const [key, list] of Object.entries({ requests, constraints, config }))
    if (list.length > MAX_ITEMS) errors.tooMany(`${field}.${key}`, list.length, MAX_ITEMS);
  requests.forEach((r, i) => {
    const at = `${field}.requests[${i}]`;
    validateUniqueName(r.name ?? "", at, seen);
    const choices = r.firstAvailable ?? [];
    if (r.exactly && choices.length) {
      errors.invalid(
        at,
        undefined,
        "exactly one of `exactly` or `firstAvailable` is required, but multiple fields are set",
      );
      if (errors.gates.has("DeclarativeDeviceValidation")) return errors.skip(at);
    }
    if (r.exactly) validateRequest(r.exactly, `${at}.exactly`, errors);
    else if (choices.length === 0)
      errors.required(at, "exactly one of `exactly` or `firstAvailable` is required");
    const subrequestNames = new Set<string>();
    if (choices.length > MAX_SUBREQUESTS)
      return errors.tooMany(`${at}.firstAvailable`, choices.length, MAX_SUBREQUESTS);
    choices.forEach((choice, j) => {
      validateUniqueName(choice.name ?? "", `${at}.firstAvailable[${j}]`, subrequestNames);
      validateRequest(choice, `${at}.firstAvailable[${j}]`, errors);
    });
  });

  constraints.forEach((c, i) => {
    validateRequestReferences(c.requests, names, `${field}.constraints[${i}].requests`, errors);
    validateConstraint(c, `${field}.constraints[${i}]`, errors);
  });
  config.forEach((c, i) => {
    validateRequestReferences(c.requests, names, `${field}.config[${i}].requests`, errors);
    validateConfiguration(c, `${field}.config[${i}]`, errors);
  });
}
