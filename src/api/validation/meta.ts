// Validates object metadata (k8s.io/apimachinery/pkg/api/validation).

import { Buffer } from "../../platform/buffer.ts";
import type { FeatureGates } from "../features/gates.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { dns1123Label, labelValue, qualifiedName } from "../names.ts";
import type { ErrorList, Errors } from "./errors.ts";

export const MAX_ANNOTATIONS_BYTES = 256 * 1024;

export function validateLabels(
  map: Record<string, string> | undefined,
  field: string,
  errors: ErrorList,
): void {
  for (const key in map) {
    errors.invalidEach(field, key, qualifiedName(key));
    errors.invalidEach(field, map[key]!, labelValue(map[key]!));
  }
}

export function validateAnnotations(
  map: Record<string, string> | undefined,
  field: string,
  errors: ErrorList,
): void {
  let size = 0;
  for (const key in map) {
    errors.invalidEach(field, key, qualifiedName(key.toLowerCase()));
    size += Buffer.byteLength(key) + Buffer.byteLength(map[key]!);
  }
  if (size > MAX_ANNOTATIONS_BYTES) errors.tooLong(field, MAX_ANNOTATIONS_BYTES);
}

/** Whether an apiVersion has the form "VERSION" or "GROUP/VERSION". */
const hasVersion = (apiVersion = ""): boolean => /^([^/]*\/)?[^/]+$/.test(apiVersion);

function validateOwnerReferences(
  refs: readonly metaV1.OwnerReference[] | undefined,
  errors: Errors,
): void {
  const controllers = (refs ?? []).filter((r) => r.controller);
  const at = "metadata.ownerReferences";
  // Before 1.37, upstream's error path is metadata.ownerReferences, without the element's index.
  const isIndexed = errors.gates.has("OwnerReferenceErrorIndex");
  (refs ?? []).forEach((r, i) => {
    const field = isIndexed ? `${at}[${i}]` : at;
    const reportEmpty = (key: string) =>
      isIndexed
        ? errors.required(`${field}.${key}`, "must not be empty")
        : errors.invalid(`${field}.${key}`, "", "must not be empty");
    if (isIndexed && !r.apiVersion) reportEmpty("apiVersion");
    else if (!hasVersion(r.apiVersion))
      errors.invalid(
        `${field}.apiVersion`,
        r.apiVersion ?? "",
        isIndexed ? "must be <group>/<version> or <version>" : "version must not be empty",
      );
    for (const key of ["kind", "name", "uid"] as const) if (!r[key]) reportEmpty(key);
    // Events expire, and their dependents would be garbage collected.
    if (r.apiVersion === "v1" && r.kind === "Event")
      errors.invalid(field, r, "/v1, Kind=Event is disallowed from being an owner");
  });
  if (controllers.length > 1) {
    errors.invalid(
      at,
      refs,
      `Only one reference can have Controller set to true. Found "true" in references for ${controllers[0]!.kind}/${controllers[0]!.name} and ${controllers[1]!.kind}/${controllers[1]!.name}`,
    );
  }
}

/** A template's metadata may have only labels and annotations. */
export function validateTemplateMeta(
  meta: metaV1.ObjectMeta | undefined,
  field: string,
  errors: Errors,
): void {
  validateAnnotations(meta?.annotations, `${field}.annotations`, errors);
  validateLabels(meta?.labels, `${field}.labels`, errors);
  for (const [key, value] of Object.entries(meta ?? {})) {
    if (
      key === "labels" ||
      key === "annotations" ||
      value === undefined ||
      value === null ||
      value === "" ||
      value === 0
    )
      continue;
    errors.forbidden(`${field}.${key === "uid" ? "uID" : key}`, "cannot be set");
  }
}

/** Whether a finalizer has a domain prefix or is a standard one. */
export const isQualifiedFinalizer = (finalizer: string): boolean =>
  finalizer.includes("/") || ["orphan", "foregroundDeletion", "kubernetes"].includes(finalizer);

export function validateQualifiedFinalizers(
  finalizers: readonly string[] | undefined,
  errors: ErrorList,
): void {
  finalizers?.forEach((name, i) => {
    if (!isQualifiedFinalizer(name))
      errors.invalid(
        `metadata.finalizers[${i}]`,
        name,
        "name is neither a standard finalizer name nor is it fully qualified",
      );
  });
}

/** A kind's rules for metadata. */
export interface NamingRules {
  readonly namespaced: boolean;
  /** Allows finalizers without a domain prefix. */
  readonly allowUnqualifiedFinalizers?: boolean;
  nameErrors(name: string, gates: FeatureGates): string[];
}

/** Checks the metadata of an object about to be stored. */
export function validateObjectMeta(
  kind: NamingRules,
  meta: metaV1.ObjectMeta,
  errors: Errors,
): void {
  if (meta.generateName) {
    const prefix = meta.generateName.endsWith("-")
      ? meta.generateName.replace(/-+$/, "a")
      : meta.generateName;
    errors.invalidEach(
      "metadata.generateName",
      meta.generateName,
      kind.nameErrors(prefix, errors.gates),
    );
  }
  if (!meta.name) errors.required("metadata.name", "name or generateName is required");
  else errors.invalidEach("metadata.name", meta.name, kind.nameErrors(meta.name, errors.gates));
  if (kind.namespaced) {
    if (!meta.namespace) errors.required("metadata.namespace");
    else errors.invalidEach("metadata.namespace", meta.namespace, dns1123Label(meta.namespace));
  } else if (meta.namespace) {
    errors.forbidden("metadata.namespace", "not allowed on this type");
  }
  errors.nonNegative("metadata.generation", meta.generation);
  validateLabels(meta.labels, "metadata.labels", errors);
  validateAnnotations(meta.annotations, "metadata.annotations", errors);
  validateOwnerReferences(meta.ownerReferences, errors);
  if (meta.finalizers?.includes("orphan") && meta.finalizers.includes("foregroundDeletion"))
    errors.invalid(
      "metadata.finalizers",
      meta.finalizers,
      "finalizer orphan and foregroundDeletion cannot be both set",
    );
  for (const name of meta.finalizers ?? [])
    errors.invalidEach("metadata.finalizers", name, qualifiedName(name));
  if (!kind.allowUnqualifiedFinalizers) validateQualifiedFinalizers(meta.finalizers, errors);
}

/** Checks what an update may not change. */
export function validateObjectMetaUpdate(
  meta: metaV1.ObjectMeta,
  old: metaV1.ObjectMeta,
  errors: Errors,
): void {
  for (const key of [
    "name",
    "namespace",
    "uid",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
  ] as const) {
    if (meta[key] !== old[key]) {
      errors.invalid(`metadata.${key}`, meta[key], "field is immutable");
    }
  }
  if (
    old.deletionTimestamp &&
    (meta.finalizers ?? []).some((f) => !(old.finalizers ?? []).includes(f))
  ) {
    const added = (meta.finalizers ?? []).filter((f) => !(old.finalizers ?? []).includes(f));
    errors.forbidden(
      "metadata.finalizers",
      `no new finalizers can be added if the object is being deleted, found new finalizers []string{${[
        ...new Set(added),
      ]
        .sort()
        .map((f) => JSON.stringify(f))
        .join(", ")}}`,
    );
  }
}

export function validateLabelSelector(
  selector: metaV1.LabelSelector | undefined,
  field: string,
  errors: ErrorList,
): void {
  if (!selector) return;
  for (const [key, value] of Object.entries(selector.matchLabels ?? {})) {
    errors.invalidEach(`${field}.matchLabels`, key, qualifiedName(key));
    errors.invalidEach(`${field}.matchLabels`, value, labelValue(value));
  }
  (selector.matchExpressions ?? []).forEach((e, i) => {
    const at = `${field}.matchExpressions[${i}]`;
    const needsValues = e.operator === "In" || e.operator === "NotIn";
    if (needsValues && !e.values?.length)
      errors.required(`${at}.values`, "must be specified when `operator` is 'In' or 'NotIn'");
    if (["Exists", "DoesNotExist"].includes(e.operator) && e.values?.length)
      errors.forbidden(
        `${at}.values`,
        "may not be specified when `operator` is 'Exists' or 'DoesNotExist'",
      );
    if (!["In", "NotIn", "Exists", "DoesNotExist"].includes(e.operator))
      errors.invalid(`${at}.operator`, e.operator, "not a valid selector operator");
    errors.invalidEach(`${at}.key`, e.key, qualifiedName(e.key));
    (e.values ?? []).forEach((v, j) => errors.invalidEach(`${at}.values[${j}]`, v, labelValue(v)));
  });
}
