// Validates CRDs, with upstream's errors. An update may keep the stored CRD's violations.

import { deepEqual } from "../../../api/equal.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type {
  CustomResourceColumnDefinition,
  CustomResourceConversion,
  CustomResourceDefinition,
  CustomResourceDefinitionNames,
  CustomResourceDefinitionVersion,
  CustomResourceSubresources,
  CustomResourceValidation,
  JSONSchemaProps,
  SelectableField,
  WebhookConversion,
} from "../../../api/gen/apiextensions/v1.ts";
import { dns1035Label, dns1123Subdomain } from "../../../api/names.ts";
import type { FieldError } from "../../../api/status.ts";
import { findField } from "../../../api/structural/field-path.ts";
import { ErrorList, Errors, IMMUTABLE } from "../../../api/validation/errors.ts";
import { Buffer } from "../../../platform/buffer.ts";
import { checkService, checkUrl, hasCertificates } from "../../webhooks/address.ts";
import { APPROVAL_ANNOTATION, approvalOf } from "./approval.ts";
import { hasUnprunedDefault } from "./defaults.ts";
import { hasInvalidListKeys, hasNonAtomicSetItems } from "./lists.ts";
import {
  checkValidation,
  hasMetadataExample,
  hasUnknownType,
  isStructural,
  type SchemaLeniency,
  structuralConversionError,
} from "./schema.ts";
import { isCrdConditionTrue } from "./status.ts";
import { type InternalCrdSpec, schemasOf, toInternalSpec } from "./unified.ts";
import { someSchema } from "./walk.ts";

/** Violations that are tolerated because the stored CRD has them. */
interface Leniency extends SchemaLeniency {
  readonly allowMissingSchema: boolean;
  readonly allowUnknownReviewVersions: boolean;
  readonly allowInvalidCaBundle: boolean;
  /** Versions with an unchanged schema. "" is the shared schema. */
  readonly unchangedSchemaVersions: ReadonlySet<string>;
  readonly versionsOverSelectableLimit: ReadonlySet<string>;
}

const strict: Leniency = {
  allowUnknownTypes: false,
  allowNonStructural: false,
  allowUnprunedDefaults: false,
  allowMetadataExample: false,
  skipRuleCostLimit: false,
  allowNonAtomicSets: false,
  allowInvalidListKeys: false,
  allowMissingSchema: false,
  allowUnknownReviewVersions: false,
  allowInvalidCaBundle: true,
  unchangedSchemaVersions: new Set(),
  versionsOverSelectableLimit: new Set(),
};

const reviewVersions = ["v1", "v1beta1"];
const MAX_SELECTABLE_FIELDS = 8;

export function validateCrd(
  definition: CustomResourceDefinition,
  old: CustomResourceDefinition | undefined,
  gates: FeatureGates,
): FieldError[] {
  const errors = new Errors(gates);
  const { metadata, spec, status = {} } = definition;
  const name = metadata.name ?? "";
  if (!old && name && name !== `${spec.names.plural}.${spec.group}`)
    errors.invalid("metadata.name", name, 'must be spec.names.plural+"."+spec.group');
  const internalSpec = toInternalSpec(spec);
  checkSpec(internalSpec, errors, old ? leniencyFor(definition, old) : strict);
  if (old) checkChanges(definition, old, errors);
  if (status.acceptedNames) checkNames(status.acceptedNames, errors, "status.acceptedNames");
  checkStoredVersions(status.storedVersions ?? [], spec.versions ?? [], errors);
  const approval = approvalOf(spec.group, metadata.annotations);
  const approvalPath = `metadata.annotations[${APPROVAL_ANNOTATION}]`;
  const before = old && approvalOf(spec.group, old.metadata.annotations);
  if (approval && approval.state !== before?.state) {
    if (approval.state === "Missing") errors.required(approvalPath, approval.message);
    if (approval.state === "Invalid")
      errors.invalid(approvalPath, metadata.annotations?.[APPROVAL_ANNOTATION], approval.message);
  }
  if (spec.preserveUnknownFields && !old?.spec.preserveUnknownFields) {
    const why =
      "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead";
    errors.invalid("spec.preserveUnknownFields", true, why);
  }
  return errors.list;
}

/** Validates the accepted names in a status. */
export function validateCrdStatus({ status = {} }: CustomResourceDefinition): FieldError[] {
  const errors = new ErrorList();
  if (status.acceptedNames) checkNames(status.acceptedNames, errors, "status.acceptedNames");
  return errors.list;
}

function leniencyFor(
  definition: CustomResourceDefinition,
  old: CustomResourceDefinition,
): Leniency {
  const before = toInternalSpec(old.spec);
  const schemas = schemasOf(before);
  const some = (predicate: (schema: JSONSchemaProps) => boolean) =>
    schemas.some((schema) => someSchema(schema, predicate));
  const versions = new Map(old.spec.versions.map((v) => [v.name, v]));
  const unchangedVersions = definition.spec.versions.filter(
    (v) => versions.has(v.name) && deepEqual(v.schema, versions.get(v.name)!.schema),
  );
  const updated = toInternalSpec(definition.spec);
  const keepsTooManyFields = (
    next: readonly SelectableField[] = [],
    last: readonly SelectableField[] = [],
  ) => last.length > MAX_SELECTABLE_FIELDS && deepEqual(next, last);
  const manySelectable = updated.versions.filter((v) =>
    keepsTooManyFields(
      v.selectableFields,
      before.versions.find((b) => b.name === v.name)?.selectableFields,
    ),
  );
  const { strategy, webhook } = old.spec.conversion ?? {};
  const bundle = webhook?.clientConfig?.caBundle;
  const reviews = reviewVersionsOf(webhook);
  return {
    allowUnknownTypes: some(hasUnknownType),
    allowNonStructural: schemas.some((schema) => !isStructural(schema)),
    allowMetadataExample: schemas.some(hasMetadataExample),
    allowUnprunedDefaults: schemas.some(
      (schema) => isStructural(schema) && someSchema(schema, hasUnprunedDefault),
    ),
    skipRuleCostLimit: false,
    allowNonAtomicSets: some(hasNonAtomicSetItems),
    allowInvalidListKeys: some(hasInvalidListKeys),
    allowMissingSchema:
      !before.common.schema?.openAPIV3Schema &&
      before.versions.some((v) => !v.schema?.openAPIV3Schema),
    allowUnknownReviewVersions:
      strategy !== undefined &&
      reviews.length > 0 &&
      !reviews.some((v) => reviewVersions.includes(v)),
    allowInvalidCaBundle:
      !isCrdConditionTrue(old, "Established") || (bundle ? !hasCertificates(bundle) : false),
    unchangedSchemaVersions: new Set(unchangedVersions.map((v) => v.name)),
    versionsOverSelectableLimit: new Set([
      ...manySelectable.map((v) => v.name),
      ...(keepsTooManyFields(updated.common.selectableFields, before.common.selectableFields)
        ? [""]
        : []),
    ]),
  };
}

function checkChanges(
  { spec }: CustomResourceDefinition,
  old: CustomResourceDefinition,
  errors: Errors,
): void {
  const checkImmutable = (field: string, value: unknown, before: unknown) => {
    if (value !== before) errors.invalid(`spec.${field}`, value, IMMUTABLE);
  };
  if (isCrdConditionTrue(old, "Established")) {
    checkImmutable("scope", spec.scope, old.spec.scope);
    checkImmutable("names.kind", spec.names.kind, old.spec.names.kind);
  }
  checkImmutable("group", spec.group, old.spec.group);
  checkImmutable("names.plural", spec.names.plural, old.spec.names.plural);
}

function checkStoredVersions(
  stored: readonly string[],
  versions: readonly CustomResourceDefinitionVersion[],
  errors: Errors,
): void {
  const at = "status.storedVersions";
  if (stored.length === 0)
    return errors.invalid(at, stored, "must have at least one stored version");
  // If several versions have the same name, a stored version matches only the first.
  const unclaimed = new Set(stored);
  for (const v of versions)
    if (!unclaimed.delete(v.name) && v.storage)
      errors.invalid(at, stored, `must have the storage version ${v.name}`);
  for (const [i, name] of stored.entries())
    if (!versions.some((v) => v.name === name))
      errors.invalid(
        `${at}[${i}]`,
        name,
        `missing from spec.versions; ${name} was previously a storage version, and must remain in spec.versions until a storage migration ensures no data remains persisted in ${name} and removes ${name} from status.storedVersions`,
      );
}

function checkSpec(spec: InternalCrdSpec, errors: Errors, lenient: Leniency): void {
  const {
    group,
    scope,
    versions,
    common,
    names,
    preserveUnknownFields: preservesUnknown = false,
  } = spec;
  if (!group) errors.required("spec.group");
  else if (dns1123Subdomain(group).length > 0)
    errors.invalid("spec.group", group, dns1123Subdomain(group).join(","));
  else if (!group.includes("."))
    errors.invalid("spec.group", group, "should be a domain with at least one dot");
  if (!scope) errors.required("spec.scope");
  else if (scope !== "Cluster" && scope !== "Namespaced")
    errors.notSupported("spec.scope", scope, ["Cluster", "Namespaced"]);
  checkSchemasGiven(spec, errors, lenient);
  const schemas = schemasOf(spec);
  const some = (predicate: (schema: JSONSchemaProps) => boolean) =>
    schemas.some((schema) => someSchema(schema, predicate));
  if (preservesUnknown && some((s) => s.default !== undefined && s.default !== null))
    errors.invalid(
      "spec.preserveUnknownFields",
      true,
      "must be false in order to use defaults in the schema",
    );
  const structural =
    !preservesUnknown || !lenient.allowNonStructural || some(hasDefaultOrExtension);
  /**
   * `name` is undefined for the fields that all versions share. Errors in a shared schema are
   * reported under `spec.validation`.
   */
  const checkVersionFields = (
    version: InternalCrdSpec["common"],
    name: string | undefined,
    at: string,
    hasStatus: boolean,
  ) => {
    const versionLeniency = {
      ...lenient,
      skipRuleCostLimit: lenient.unchangedSchemaVersions.has(name ?? versions[0]?.name ?? ""),
    };
    checkValidation(
      version.schema,
      errors,
      name === undefined ? `${at}validation` : `${at}schema`,
      hasStatus,
      structural,
      versionLeniency,
    );
    if (version.subresources) checkSubresources(version.subresources, errors, `${at}subresources`);
    for (const [i, column] of (version.additionalPrinterColumns ?? []).entries())
      checkColumn(column, errors, `${at}additionalPrinterColumns[${i}]`);
    checkSelectable(
      version.selectableFields ?? [],
      version.schema,
      errors,
      at,
      name === undefined,
      lenient.versionsOverSelectableLimit.has(name ?? ""),
    );
  };
  const seen = new Set<string>();
  let repeated = false;
  for (const [i, version] of versions.entries()) {
    const at = `spec.versions[${i}]`;
    repeated ||= seen.has(version.name);
    seen.add(version.name);
    const messages = dns1035Label(version.name);
    if (messages.length > 0) errors.invalid(`${at}.name`, version.name, messages.join(","));
    checkDeprecation(version, errors, `${at}.deprecationWarning`);
    const { status } =
      (versions.some((v) => v.subresources) ? version.subresources : common.subresources) ?? {};
    checkVersionFields(version, version.name, `${at}.`, status !== undefined);
  }
  if (repeated) errors.invalid("spec.versions", versions, "must contain unique version names");
  if (versions.filter((v) => v.storage).length !== 1)
    errors.invalid(
      "spec.versions",
      versions,
      "must have exactly one version marked as storage version",
    );
  const [first] = versions;
  if (first?.name && dns1035Label(first.name).length > 0)
    errors.invalid("spec.version", first.name, dns1035Label(first.name).join(","));
  for (const field of ["plural", "singular", "kind", "listKind"] as const)
    if (!names[field]) errors.required(`spec.names.${field}`);
  checkNames(names, errors, "spec.names");
  checkVersionFields(
    common,
    undefined,
    "spec.",
    [common, ...versions].some((v) => v.subresources?.status),
  );
  checkConversion(spec.conversion, preservesUnknown, errors, lenient);
}

const hasDefaultOrExtension = (s: JSONSchemaProps): boolean =>
  (s.default !== undefined && s.default !== null) ||
  s["x-kubernetes-embedded-resource"] === true ||
  s["x-kubernetes-preserve-unknown-fields"] !== undefined ||
  s["x-kubernetes-int-or-string"] === true ||
  (s["x-kubernetes-list-map-keys"]?.length ?? 0) > 0 ||
  s["x-kubernetes-list-type"] !== undefined ||
  (s["x-kubernetes-validations"]?.length ?? 0) > 0;

function checkSchemasGiven(
  { versions, common, preserveUnknownFields }: InternalCrdSpec,
  errors: Errors,
  { allowMissingSchema }: Leniency,
): void {
  if (common.schema?.openAPIV3Schema) return;
  for (const [i, { schema, served }] of versions.entries()) {
    if (schema?.openAPIV3Schema) continue;
    const at = `spec.versions[${i}].schema.openAPIV3Schema`;
    if (!allowMissingSchema) errors.required(at);
    else if (!preserveUnknownFields && served)
      errors.required(at, "because otherwise all fields are pruned");
  }
}

function checkDeprecation(
  { deprecated, deprecationWarning: text }: CustomResourceDefinitionVersion,
  errors: Errors,
  at: string,
): void {
  if (text === undefined) return;
  if (!deprecated) return errors.invalid(at, text, "can only be set for deprecated versions");
  if (Buffer.byteLength(text) > 256) errors.invalid(at, text, "must be <= 256 characters long");
  if (text === "") errors.invalid(at, text, "must not be an empty string");
  const unprintable = /[^\p{L}\p{M}\p{N}\p{P}\p{S} ]/u.exec(text);
  if (unprintable) {
    const index = Buffer.byteLength(text.slice(0, unprintable.index));
    errors.invalid(
      at,
      text,
      `must only contain printable UTF-8 characters; non-printable character found at index ${index}`,
    );
  }
}

export function checkNames(
  names: CustomResourceDefinitionNames,
  errors: ErrorList,
  at: string,
): void {
  const { plural, singular = "", kind, listKind = "", shortNames = [], categories = [] } = names;
  const label = (field: string, name: string, allowsMixedCase = false) => {
    const messages = name === "" ? [] : dns1035Label(allowsMixedCase ? name.toLowerCase() : name);
    const prefix = allowsMixedCase ? "may have mixed case, but should otherwise match: " : "";
    if (messages.length > 0) errors.invalid(`${at}.${field}`, name, prefix + messages.join(","));
  };
  label("plural", plural);
  label("singular", singular);
  label("kind", kind, true);
  label("listKind", listKind, true);
  const checkLabels = (field: string, list: readonly string[]) => {
    for (const [i, name] of list.entries()) {
      const messages = dns1035Label(name);
      if (messages.length > 0) errors.invalid(`${at}.${field}[${i}]`, name, messages.join(","));
    }
  };
  checkLabels("shortNames", shortNames);
  if (kind !== "" && kind === listKind)
    errors.invalid(`${at}.listKind`, listKind, "kind and listKind may not be the same");
  checkLabels("categories", categories);
}

const COLUMN_TYPES = "boolean,date,integer,number,string";
const COLUMN_FORMATS = "byte,date,date-time,double,float,int32,int64,password";

function checkColumn(
  { name, type, format, jsonPath }: CustomResourceColumnDefinition,
  errors: Errors,
  at: string,
): void {
  if (!name) errors.required(`${at}.name`);
  if (!type) errors.required(`${at}.type`, `must be one of ${COLUMN_TYPES}`);
  else if (!COLUMN_TYPES.split(",").includes(type))
    errors.invalid(`${at}.type`, type, `must be one of ${COLUMN_TYPES}`);
  if (format && !COLUMN_FORMATS.split(",").includes(format))
    errors.invalid(`${at}.format`, format, `must be one of ${COLUMN_FORMATS}`);
  checkPath(jsonPath, errors, `${at}.JSONPath`);
}

/** Reports an error and returns false for an invalid JSON path. */
function checkPath(path: string | undefined, errors: Errors, at: string): boolean {
  if (!path) errors.required(at);
  else if (!path.startsWith("."))
    errors.invalid(at, path, "must be a simple json path starting with .");
  else return true;
  return false;
}

function checkSubresources(
  { scale }: CustomResourceSubresources,
  errors: Errors,
  at: string,
): void {
  if (!scale) return;
  const { specReplicasPath, statusReplicasPath, labelSelectorPath } = scale;
  const checkPathUnder = (
    field: string,
    path: string,
    prefixes: readonly string[],
    where: string,
  ) => {
    if (
      checkPath(path, errors, `${at}.${field}`) &&
      !prefixes.some((pathPrefix) => path.startsWith(pathPrefix))
    )
      errors.invalid(`${at}.${field}`, path, `should be a json path under ${where}`);
  };
  checkPathUnder("scale.specReplicasPath", specReplicasPath, [".spec."], ".spec");
  checkPathUnder("scale.statusReplicasPath", statusReplicasPath, [".status."], ".status");
  if (labelSelectorPath)
    checkPathUnder(
      "scale.labelSelectorPath",
      labelSelectorPath,
      [".spec.", ".status."],
      "either .spec or .status",
    );
}

function checkSelectable(
  fields: readonly SelectableField[],
  validation: CustomResourceValidation | undefined,
  errors: Errors,
  pathPrefix: string,
  isCommon: boolean,
  keepsTooManyFields: boolean,
): void {
  if (fields.length === 0) return;
  const at = `${pathPrefix}selectableFields`;
  const schema = validation?.openAPIV3Schema;
  if (!schema && (!isCommon || !validation)) {
    const why = isCommon
      ? "may only be set when validations.schema is included"
      : "may only be set when `version.schema.openAPIV3Schema` is not included";
    return errors.invalid(at, "", why);
  }
  const problem = schema && structuralConversionError(schema);
  if (problem) errors.invalid(`${pathPrefix}schema.openAPIV3Schema`, "", problem);
  const seen = new Set<string>();
  for (const [i, { jsonPath }] of fields.entries()) {
    const field = `${at}[${i}].jsonPath`;
    if (!jsonPath) {
      errors.required(field);
      continue;
    }
    const found = findField(jsonPath, schema ?? {}, false);
    if ("error" in found) {
      errors.invalid(field, jsonPath, `is an invalid path: ${found.error}`);
      continue;
    }
    if (found.root === "metadata")
      errors.invalid(field, jsonPath, "must not point to fields in metadata");
    if (!["string", "boolean", "integer"].includes(found.schema?.type ?? "")) {
      const why =
        "must point to a field of type string, boolean or integer. Enum string fields and strings with formats are allowed.";
      errors.invalid(field, jsonPath, why);
    }
    if (seen.has(found.path)) errors.duplicate(field, jsonPath);
    seen.add(found.path);
  }
  if (seen.size > MAX_SELECTABLE_FIELDS && !keepsTooManyFields)
    errors.tooMany(at, seen.size, MAX_SELECTABLE_FIELDS);
}

/** The decoder sets a missing required list to null. */
const reviewVersionsOf = (webhook: WebhookConversion | undefined): readonly string[] =>
  webhook?.conversionReviewVersions ?? [];

function checkConversion(
  conversion: CustomResourceConversion | undefined,
  preservesUnknown: boolean,
  errors: Errors,
  lenient: Leniency,
): void {
  if (!conversion) return;
  const at = "spec.conversion";
  const { strategy, webhook } = conversion;
  const { clientConfig } = webhook ?? {};
  const reviews = reviewVersionsOf(webhook);
  if (strategy !== "None" && preservesUnknown)
    errors.invalid(
      `${at}.strategy`,
      strategy,
      "must be None if spec.preserveUnknownFields is true",
    );
  if (!strategy) errors.required(`${at}.strategy`);
  else if (strategy !== "None" && strategy !== "Webhook")
    errors.notSupported(`${at}.strategy`, strategy, ["None", "Webhook"]);
  if (strategy !== "Webhook") {
    const why = "should not be set when strategy is not set to Webhook";
    if (clientConfig) errors.forbidden(`${at}.webhookClientConfig`, why);
    if (reviews.length > 0) errors.forbidden(`${at}.conversionReviewVersions`, why);
    return;
  }
  const client = `${at}.webhookClientConfig`;
  if (!clientConfig) errors.required(client, "required when strategy is set to Webhook");
  else {
    const { url, service, caBundle } = clientConfig;
    if ((url === undefined) === (service === undefined))
      errors.required(client, "exactly one of url or service is required");
    else if (url !== undefined) checkUrl(url, errors, `${client}.url`);
    else checkService(service!, errors, `${client}.service`);
    if (caBundle && !lenient.allowInvalidCaBundle && !hasCertificates(caBundle))
      errors.invalid(
        `${client}.caBundle`,
        caBundle,
        "unable to load root certificates: unable to parse bytes as PEM block",
      );
  }
  checkReviewVersions(
    reviews,
    errors,
    `${at}.conversionReviewVersions`,
    lenient.allowUnknownReviewVersions,
  );
}

function checkReviewVersions(
  versions: readonly string[],
  errors: Errors,
  at: string,
  allowsUnknownVersions: boolean,
): void {
  if (versions.length === 0) return errors.required(at);
  for (const [i, version] of versions.entries()) {
    if (versions.indexOf(version) < i) errors.invalid(`${at}[${i}]`, version, "duplicate version");
    else for (const why of dns1035Label(version)) errors.invalid(`${at}[${i}]`, version, why);
  }
  if (!allowsUnknownVersions && !versions.some((v) => reviewVersions.includes(v)))
    errors.invalid(at, versions, `must include at least one of ${reviewVersions.join(", ")}`);
}
