// Validates the spec of a ResourceSlice (pkg/apis/resource/validation, validateResourceSliceSpec).

import { Buffer } from "../../platform/buffer.ts";
import { isObject } from "../equal.ts";
import type * as resource from "../gen/resource/v1.ts";
import { dns1123Label, dns1123Subdomain, labelValue, qualifiedName } from "../names.ts";
import { compareQuantity } from "../quantity.ts";
import { validateRequestPolicy } from "./capacity-policy.ts";
import type { Errors } from "./errors.ts";
import { validateNodeSelector } from "./node-selector.ts";

const MAX_DEVICES = 128;
/** The limit if any device has taints or consumes shared counters. */
const MAX_ADVANCED_DEVICES = 64;
const MAX_COUNTER_SETS = 8;
const MAX_COUNTERS = 32;
const MAX_CONSUMED_SETS = 2;
const MAX_PROPERTIES = 32;
const MAX_ATTRIBUTE_VALUES = 48;
const MAX_TAINTS = 16;
const MAX_CONDITIONS = 4;
const MAX_DOMAIN_LENGTH = 63;
const MAX_NAME_LENGTH = 32;
const MAX_POOL_LENGTH = 253;
const MAX_VALUE_LENGTH = 64;
const IDENTIFIER = /^[A-Za-z_][A-Za-z0-9_]*$/;
const PRERELEASE_IDENTIFIER = "(?:0|[1-9]\\d*|\\d*[a-zA-Z-][0-9a-zA-Z-]*)";
const semver = new RegExp(
  `^(?:0|[1-9]\\d*)\\.(?:0|[1-9]\\d*)\\.(?:0|[1-9]\\d*)(?:-${PRERELEASE_IDENTIFIER}(?:\\.${PRERELEASE_IDENTIFIER})*)?(?:\\+[0-9a-zA-Z-]+(?:\\.[0-9a-zA-Z-]+)*)?$`,
);
/** A number of 19 or more digits in a valid version, before its build metadata. */
const LONG_NUMBER = /^(?:[^+]*\.|[\d.]+-)?\d{19,}(?:$|[.+])|^\d+\.\d+\.\d{19,}/;

/**
 * Returns the field path of a map entry. A key longer than `max` is shortened by replacing its
 * middle with "...".
 */
function entryPath(
  field: string,
  key: string,
  max = MAX_DOMAIN_LENGTH + 1 + MAX_NAME_LENGTH,
): string {
  const kept = (max - 3) / 2;
  return `${field}[${key.length > max ? `${key.slice(0, Math.ceil(kept))}...${key.slice(-Math.floor(kept))}` : key}]`;
}

/**
 * Returns the error path for an invalid map key: the map's path from 1.36 on, and the entry's path
 * in earlier versions.
 */
const keyPath = (field: string, key: string, errors: Errors, max?: number): string =>
  errors.gates.has("DeviceKeyErrorPath") ? field : entryPath(field, key, max);

const quoted = (names: readonly string[]) => names.map((name) => `\`${name}\``).join(", ");

export const taintEffects = ({ gates }: Errors): string[] => [
  "NoExecute",
  "NoSchedule",
  ...(gates.has("DeviceTaintEffectNone") ? ["None"] : []),
];

/**
 * The error path for a list element whose key is repeated: the element from 1.35 on, and its key in
 * earlier versions.
 */
export const duplicatePath = (element: string, key: string, { gates }: Errors): string =>
  gates.has("DeclarativeDeviceValidation") ? element : `${element}.${key}`;

export function validateDriverName(name: string, field: string, errors: Errors): void {
  if (!name) errors.required(field);
  if (!name && errors.gates.has("EmptyDriverNameOnlyRequired")) return;
  if (name.length > MAX_DOMAIN_LENGTH) errors.tooLong(field, MAX_DOMAIN_LENGTH);
  errors.invalidEach(field, name, dns1123Subdomain(name.toLowerCase()));
}

/** One or more DNS subdomains, separated by slashes. */
export function validatePoolName(name: string, field: string, errors: Errors): void {
  if (!name) return errors.required(field);
  if (name.length > MAX_POOL_LENGTH) errors.tooLong(field, MAX_POOL_LENGTH);
  for (const part of name.split("/")) errors.invalidEach(field, part, dns1123Subdomain(part));
}

/** Validates a name such as "size" or "example.com/size". */
export function validateQualifiedName(name: string, field: string, errors: Errors): void {
  const at = name.indexOf("/");
  if (at !== name.lastIndexOf("/")) {
    if (errors.gates.has("DeviceNameSingleSlash"))
      errors.invalid(field, name, "must not contain more than one slash");
    return;
  }
  const id = name.slice(at + 1);
  const isDeclarative = errors.gates.has("DeclarativeDeviceValidation");
  const reportEmpty = (detail: string) =>
    isDeclarative ? errors.invalid(field, "", detail) : errors.required(field, detail);
  if (!name && !isDeclarative) return errors.required(field, "name required");
  if (at === 0) reportEmpty("the domain must not be empty");
  else if (at > 0) validateDriverName(name.slice(0, at), field, errors);
  if (at >= 0 && !id) return reportEmpty("the name must not be empty");
  if (id.length > MAX_NAME_LENGTH) errors.tooLong(field, MAX_NAME_LENGTH);
  if (!IDENTIFIER.test(id))
    errors.invalid(
      field,
      id,
      "a valid C identifier must start with alphabetic character or '_', followed by a string of alphanumeric characters or '_' (e.g. 'my_name',  or 'MY_NAME',  or 'MyName', regex used for validation is '[A-Za-z_][A-Za-z0-9_]*')",
    );
}

function validateNonNegative(amount: string, field: string, errors: Errors): void {
  if (compareQuantity(amount, "0") < 0)
    errors.invalid(field, amount, "must be greater than or equal to 0");
}

/** The capacity that a request asks for, or that its allocation consumes. */
export function validateCapacityAmounts(
  amounts: Readonly<Record<string, string>> | undefined,
  field: string,
  errors: Errors,
): void {
  if (!errors.gates.has("DeviceAmountsValidated")) return;
  for (const [name, amount] of Object.entries(amounts ?? {})) {
    validateQualifiedName(name, field, errors);
    validateNonNegative(amount, `${field}[${name}]`, errors);
  }
}

function validateVersion(value: string, field: string, errors: Errors): void {
  const text = "must be a string compatible with semver.org spec 2.0.0";
  if (!errors.gates.has("DeviceVersionDigits")) {
    if (!semver.test(value)) errors.invalid(field, value, text);
  } else if (!semver.test(value) || LONG_NUMBER.test(value))
    errors.invalid(field, value, `${text}, with at most 18 digits in numbers`);
}

function validateAttribute(a: resource.DeviceAttribute, field: string, errors: Errors): void {
  const text = (value: string, at: string, isVersion: boolean): void => {
    if (Buffer.byteLength(value) > MAX_VALUE_LENGTH) errors.tooLong(at, MAX_VALUE_LENGTH);
    if (isVersion) validateVersion(value, at, errors);
  };
  for (const key of ["string", "version"] as const) {
    if (a[key] !== undefined) text(a[key], `${field}.${key}`, key === "version");
    a[`${key}s`]?.forEach((value, i) => text(value, `${field}.${key}s[${i}]`, key === "version"));
  }
  for (const [key, list] of Object.entries(a))
    if (Array.isArray(list) && list.length === 0)
      errors.invalid(`${field}.${key}`, list, "must not be empty if specified");
  const given = Object.values(a).filter((value) => value !== undefined).length;
  if (given === 0 && !errors.gates.has("DeclarativeDeviceValidation"))
    errors.required(field, "exactly one value must be specified");
  else if (given !== 1)
    errors.invalid(field, given ? a : "", "exactly one value must be specified");
}

const hasLists = ({ attributes = {} }: resource.Device): boolean =>
  Object.values(attributes).flatMap(Object.values).some(Array.isArray);

/** Validates the names of counters or counter sets. */
function validateCounters(
  map: Record<string, resource.Counter> | undefined,
  field: string,
  errors: Errors,
): void {
  const names = Object.keys(map ?? {});
  if (names.length === 0) return errors.required(field);
  if (names.length > MAX_COUNTERS) return errors.tooMany(field, names.length, MAX_COUNTERS);
  for (const name of names)
    errors.invalidEach(keyPath(field, name, errors, 63), name, dns1123Label(name));
  if (errors.gates.has("DeviceAmountsValidated"))
    for (const name of names)
      validateNonNegative(map![name]!.value ?? "0", `${field}[${name}].value`, errors);
}

/** Validates a list whose items have unique names. */
function validateNamedItems<T>(
  list: readonly T[] | undefined,
  max: number,
  nameOf: (item: T) => string,
  field: string,
  errors: Errors,
  check: (item: T, at: string) => void,
): void {
  if ((list?.length ?? 0) > max) return errors.tooMany(field, list!.length, max);
  const seen = new Set<string>();
  (list ?? []).forEach((item, i) => {
    const at = `${field}[${i}]`;
    check(item, at);
    if (seen.has(nameOf(item)))
      errors.duplicate(
        isObject(item)
          ? duplicatePath(at, "counterSet" in item ? "counterSet" : "name", errors)
          : at,
        nameOf(item),
      );
    seen.add(nameOf(item));
  });
}

type NodeSelection = Pick<resource.Device, "nodeName" | "nodeSelector" | "allNodes">;

/** Validates the node selection fields, and returns those that are set. */
function validateNodeSelection(
  selection: NodeSelection & { perDeviceNodeSelection?: boolean },
  field: string,
  errors: Errors,
): string[] {
  const setFields: string[] = [];
  if (selection.nodeName) {
    setFields.push("nodeName");
    errors.invalidEach(
      `${field}.nodeName`,
      selection.nodeName,
      dns1123Subdomain(selection.nodeName),
    );
  } else if (selection.nodeName === "")
    errors.invalid(`${field}.nodeName`, "", "must be either unset or set to a non-empty string");
  if (selection.nodeSelector) {
    setFields.push("nodeSelector");
    validateNodeSelector(selection.nodeSelector, `${field}.nodeSelector`, errors);
  }
  for (const key of ["allNodes", "perDeviceNodeSelection"] as const)
    if (selection[key]) setFields.push(key);
    else if (selection[key] === false)
      errors.invalid(`${field}.${key}`, false, "must be either unset or set to true");
  return setFields;
}

/** Requires a single term, so that the selectors of several devices can be combined. */
function validateSingleTermSelector(
  { nodeSelector: selector }: NodeSelection,
  field: string,
  errors: Errors,
): void {
  const terms = selector?.nodeSelectorTerms;
  if (selector && terms?.length !== 1)
    errors.invalid(
      `${field}.nodeSelector.nodeSelectorTerms`,
      terms,
      "must have exactly one node selector term",
    );
}

export function validateTaint(
  { key = "", value = "", effect }: resource.DeviceTaint,
  field: string,
  errors: Errors,
): void {
  errors.invalidEach(`${field}.key`, key, qualifiedName(key));
  if (value) errors.invalidEach(`${field}.value`, value, labelValue(value));
  const effects = taintEffects(errors);
  if (!effect) errors.required(`${field}.effect`);
  else if (!effects.includes(effect)) errors.notSupported(`${field}.effect`, effect, effects);
}

export function validateBindingConditions(
  device: Pick<resource.Device, "bindingConditions" | "bindingFailureConditions">,
  field: string,
  errors: Errors,
): void {
  const { bindingConditions: binding = [], bindingFailureConditions: failing = [] } = device;
  for (const [name, list] of Object.entries({
    bindingConditions: binding,
    bindingFailureConditions: failing,
  }))
    validateNamedItems(
      list,
      MAX_CONDITIONS,
      (condition) => condition,
      `${field}.${name}`,
      errors,
      (condition, at) => errors.invalidEach(at, condition, qualifiedName(condition)),
    );
  failing.forEach((condition, i) => {
    if (binding.includes(condition))
      errors.invalid(
        `${field}.bindingFailureConditions[${i}]`,
        condition,
        "bindingFailureConditions must not overlap with bindingConditions",
      );
  });
  if (!binding.length && failing.length)
    errors.invalid(
      `${field}.bindingConditions`,
      binding,
      "bindingConditions are required to use bindingFailureConditions",
    );
  if (binding.length && !failing.length)
    errors.invalid(
      `${field}.bindingFailureConditions`,
      failing,
      "bindingFailureConditions are required to use bindingConditions",
    );
}

function validateDevice(
  d: resource.Device,
  field: string,
  errors: Errors,
  perDeviceNodeSelection: boolean,
): void {
  errors.invalidEach(`${field}.name`, d.name, dns1123Label(d.name));
  const { attributes = {}, capacity = {} } = d;
  const properties = Object.keys(attributes).length + Object.keys(capacity).length;
  if (properties > MAX_PROPERTIES)
    errors.invalid(
      field,
      properties,
      `the total number of attributes and capacities must not exceed ${MAX_PROPERTIES}`,
    );
  const values = Object.values(attributes).flatMap((attribute) =>
    Object.values(attribute).flat(),
  ).length;
  if (errors.gates.enabled("DRAListTypeAttributes") && values > MAX_ATTRIBUTE_VALUES)
    errors.invalid(
      field,
      values,
      `the total number of attribute values must not exceed ${MAX_ATTRIBUTE_VALUES}`,
    );
  for (const [name, value] of Object.entries(attributes)) {
    validateQualifiedName(name, keyPath(`${field}.attributes`, name, errors), errors);
    validateAttribute(value, entryPath(`${field}.attributes`, name), errors);
  }
  for (const [name, { value = "0", requestPolicy: policy }] of Object.entries(capacity)) {
    validateQualifiedName(name, keyPath(`${field}.capacity`, name, errors), errors);
    const at = `${entryPath(`${field}.capacity`, name)}.requestPolicy`;
    if (policy && !d.allowMultipleAllocations)
      errors.forbidden(at, "allowMultipleAllocations must be true");
    else if (policy) validateRequestPolicy(policy, value, at, errors);
  }
  if ((d.taints?.length ?? 0) > MAX_TAINTS)
    errors.tooMany(`${field}.taints`, d.taints!.length, MAX_TAINTS);
  else (d.taints ?? []).forEach((t, i) => validateTaint(t, `${field}.taints[${i}]`, errors));
  validateNamedItems(
    d.consumesCounters,
    MAX_CONSUMED_SETS,
    ({ counterSet }) => counterSet,
    `${field}.consumesCounters`,
    errors,
    ({ counterSet, counters: used }, at) => {
      if (!counterSet) errors.required(`${at}.counterSet`);
      else errors.invalidEach(`${at}.counterSet`, counterSet, dns1123Label(counterSet));
      validateCounters(used, `${at}.counters`, errors);
    },
  );
  const setFields = perDeviceNodeSelection ? validateNodeSelection(d, field, errors) : [];
  if (perDeviceNodeSelection && errors.gates.has("DeviceNodeSelectorOneTerm"))
    validateSingleTermSelector(d, field, errors);
  const exactlyOneMessage = `exactly one of ${quoted(["nodeName", "nodeSelector"])}, or \`allNodes\` is required when \`perDeviceNodeSelection\` is set to true in the ResourceSlice spec`;
  if (!perDeviceNodeSelection && (d.nodeName ?? d.nodeSelector ?? d.allNodes) !== undefined)
    errors.invalid(
      field,
      undefined,
      "`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec",
    );
  else if (perDeviceNodeSelection && setFields.length === 0)
    errors.required(field, exactlyOneMessage);
  else if (setFields.length > 1) errors.invalid(field, `{${quoted(setFields)}}`, exactlyOneMessage);
  validateBindingConditions(d, field, errors);
}

export function validateSkippedOperations(
  skipped: readonly string[] = [],
  field: string,
  errors: Errors,
): void {
  skipped.forEach((operation, i) => {
    if (skipped.indexOf(operation) < i) errors.duplicate(`${field}[${i}]`, operation);
  });
  if (
    skipped.includes("NodePrepareResources") &&
    !skipped.includes("NodeUnprepareResources") &&
    !skipped.includes("*")
  )
    errors.invalid(
      field,
      skipped,
      "NodePrepareResources cannot be skipped unless NodeUnprepareResources is also skipped",
    );
}

export function validateResourceSliceSpec(
  spec: resource.ResourceSliceSpec,
  field: string,
  errors: Errors,
): void {
  validateDriverName(spec.driver, `${field}.driver`, errors);
  const setFields = validateNodeSelection(spec, field, errors);
  const exactlyOneMessage =
    "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required";
  if (setFields.length === 0) errors.required(field, exactlyOneMessage);
  else if (setFields.length > 1)
    errors.invalid(
      field,
      `{${quoted(setFields)}}`,
      `${exactlyOneMessage}, but multiple fields are set`,
    );
  validateSingleTermSelector(spec, field, errors);
  validateSkippedOperations(spec.skipNodeOperations, `${field}.skipNodeOperations`, errors);
  if (spec.sharedCounters && spec.devices && errors.gates.has("CountersInOwnSlice"))
    errors.invalid(field, "", "only one of `sharedCounters` or `devices` is allowed");
  const hasAdvancedFeatures = (spec.devices ?? []).some(
    (d) => d.taints?.length || d.consumesCounters?.length || hasLists(d),
  );
  validateNamedItems(
    spec.devices,
    hasAdvancedFeatures ? MAX_ADVANCED_DEVICES : MAX_DEVICES,
    ({ name }) => name,
    `${field}.devices`,
    errors,
    (d, at) => validateDevice(d, at, errors, spec.perDeviceNodeSelection === true),
  );
  validateNamedItems(
    spec.sharedCounters,
    MAX_COUNTER_SETS,
    ({ name }) => name,
    `${field}.sharedCounters`,
    errors,
    ({ name, counters: list }, at) => {
      if (!name) errors.required(`${at}.name`);
      else errors.invalidEach(`${at}.name`, name, dns1123Label(name));
      validateCounters(list, `${at}.counters`, errors);
    },
  );
}
