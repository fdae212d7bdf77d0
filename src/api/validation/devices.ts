// What a pod asks of devices (pkg/apis/resource/validation). Expressions are for
// whoever allocates devices to compile.
import type * as resource from "../gen/resource/v1.ts";
import { dns1123Label, dns1123Subdomain, labelValue, qualifiedName } from "../names.ts";
import { property } from "./device-slice.ts";
import type { Errors } from "./errors.ts";

const MOST = 32;
const LONGEST_EXPRESSION = 10 * 1024;
const LONGEST_PARAMETERS = 10 * 1024;
const LONGEST_DOMAIN = 63;

type Request = resource.ExactDeviceRequest | resource.DeviceSubRequest;

const requestsOf = (claim: resource.DeviceClaim | undefined): readonly Request[] =>
  (claim?.requests ?? []).flatMap((r) => [...(r.exactly ? [r.exactly] : []), ...(r.firstAvailable ?? [])]);

export function deviceDefaults(claim: resource.DeviceClaim | undefined): void {
  for (const request of requestsOf(claim)) {
    request.allocationMode ||= "ExactCount";
    if (request.allocationMode === "ExactCount") request.count ||= 1;
  }
}

export function selectors(list: readonly resource.DeviceSelector[] | undefined, field: string, errors: Errors): void {
  if ((list?.length ?? 0) > MOST) errors.tooMany(field, list!.length, MOST);
  (list ?? []).forEach(({ cel }, i) => {
    if (!cel) errors.required(`${field}[${i}].cel`);
    else if (cel.expression.length > LONGEST_EXPRESSION) errors.tooLong(`${field}[${i}].cel.expression`, LONGEST_EXPRESSION);
  });
}

export function configuration({ opaque }: resource.DeviceConfiguration, field: string, errors: Errors): void {
  if (!opaque) return errors.required(`${field}.opaque`);
  const { driver, parameters } = opaque;
  if (!driver) errors.required(`${field}.opaque.driver`);
  else {
    if (driver.length > LONGEST_DOMAIN) errors.tooLong(`${field}.opaque.driver`, LONGEST_DOMAIN);
    errors.names(`${field}.opaque.driver`, driver, dns1123Subdomain(driver.toLowerCase()));
  }
  const size = parameters === undefined || parameters === null ? 0 : JSON.stringify(parameters).length;
  if (size === 0) errors.required(`${field}.opaque.parameters`);
  else if (size > LONGEST_PARAMETERS) errors.tooLong(`${field}.opaque.parameters`, LONGEST_PARAMETERS);
  else if (typeof parameters !== "object" || Array.isArray(parameters))
    errors.invalid(`${field}.opaque.parameters`, "<value omitted>", "must be a valid JSON object");
}

function request(r: Request, field: string, errors: Errors): void {
  const { deviceClassName: name, allocationMode: mode = "", count = 0 } = r;
  if (!name) errors.required(`${field}.deviceClassName`);
  else errors.names(`${field}.deviceClassName`, name, dns1123Subdomain(name));
  selectors(r.selectors, `${field}.selectors`, errors);
  if (mode === "All") {
    if (count !== 0) errors.invalid(`${field}.count`, count, "must not be specified when allocationMode is 'All'");
  } else if (mode !== "ExactCount") errors.notSupported(`${field}.allocationMode`, mode, ["All", "ExactCount"]);
  else if (count <= 0) errors.invalid(`${field}.count`, count, "must be greater than zero");
  r.tolerations?.forEach((one, i) => toleration(one, `${field}.tolerations[${i}]`, errors));
}

function toleration({ key, operator = "Equal", value = "", effect }: resource.DeviceToleration, field: string, errors: Errors): void {
  const effects = ["NoExecute", "NoSchedule", "None"];
  if (key) errors.names(`${field}.key`, key, qualifiedName(key));
  if (operator === "Equal") errors.names(`${field}.value`, value, labelValue(value));
  else if (operator !== "Exists") errors.notSupported(`${field}.operator`, operator, ["Equal", "Exists"]);
  else if (value) errors.invalid(`${field}.value`, value, "must be empty for operator `Exists`");
  if (effect && !effects.includes(effect)) errors.notSupported(`${field}.effect`, effect, effects);
}

function attribute(name: string, field: string, errors: Errors): void {
  property(name, field, errors);
  if (!name.includes("/")) errors.invalid(field, name, "a fully qualified name must be a domain and a name separated by a slash");
}

function constraint({ matchAttribute, distinctAttribute }: resource.DeviceConstraint, field: string, errors: Errors): void {
  if (matchAttribute !== undefined) attribute(matchAttribute, `${field}.matchAttribute`, errors);
  // From 1.37 on, declarative validation checks this one even beside the other.
  if (distinctAttribute !== undefined && (matchAttribute === undefined || errors.gates.atLeast("1.37")))
    attribute(distinctAttribute, `${field}.distinctAttribute`, errors);
  if (matchAttribute !== undefined || distinctAttribute !== undefined) return;
  if (errors.gates.allEnabled("DRAConsumableCapacity"))
    errors.required(field, 'exactly one of "matchAttribute" or "distinctAttribute" is required');
  else errors.required(`${field}.matchAttribute`);
}

/** Of requests, and "request/choice". */
export const requestNames = (claim: resource.DeviceClaim | undefined): Set<string> =>
  new Set(
    (claim?.requests ?? []).flatMap(({ name, firstAvailable = [] }) => [name, ...firstAvailable.map((sub) => `${name}/${sub.name}`)]),
  );

export function deviceClaim(claim: resource.DeviceClaim | undefined, field: string, errors: Errors): void {
  // A list that has to be there is null where nothing was sent.
  const [requests, constraints, config] = [claim?.requests ?? [], claim?.constraints ?? [], claim?.config ?? []];
  const names = new Set<string>();
  const once = (name: string, at: string, list: Set<string>) => {
    errors.names(`${at}.name`, name, dns1123Label(name));
    if (list.has(name)) errors.duplicate(at, name);
    list.add(name);
  };
  for (const [key, list] of Object.entries({ requests, constraints, config }))
    if (list.length > MOST) errors.tooMany(`${field}.${key}`, list.length, MOST);
  requests.forEach((r, i) => {
    const at = `${field}.requests[${i}]`;
    once(r.name ?? "", at, names);
    const choices = r.firstAvailable ?? [];
    if (r.exactly && choices.length)
      errors.invalid(at, undefined, "exactly one of `exactly` or `firstAvailable` is required, but multiple fields are set");
    else if (r.exactly) request(r.exactly, `${at}.exactly`, errors);
    else if (choices.length === 0) errors.required(at, "exactly one of `exactly` or `firstAvailable` is required");
    const own = new Set<string>();
    if (!r.exactly)
      choices.forEach((choice, j) => {
        once(choice.name ?? "", `${at}.firstAvailable[${j}]`, own);
        request(choice, `${at}.firstAvailable[${j}]`, errors);
      });
    for (const choice of own) names.add(`${r.name}/${choice}`);
  });
  const refer = (list: readonly string[] | undefined, at: string) =>
    (list ?? []).forEach((name, i, all) => {
      if (all.indexOf(name) < i) errors.duplicate(`${at}.requests[${i}]`, name);
      const segments = name.split("/");
      if (segments.length <= 2) for (const part of segments) errors.names(`${at}.requests[${i}]`, part, dns1123Label(part));
      if (!names.has(name))
        errors.invalid(
          `${at}.requests[${i}]`,
          name,
          "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'",
        );
    });
  constraints.forEach((c, i) => {
    refer(c.requests, `${field}.constraints[${i}]`);
    constraint(c, `${field}.constraints[${i}]`, errors);
  });
  config.forEach((c, i) => {
    refer(c.requests, `${field}.config[${i}]`);
    configuration(c, `${field}.config[${i}]`, errors);
  });
}
