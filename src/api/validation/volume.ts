// Validates a pod's volumes and its containers' volume mounts.

import type * as core from "../gen/core/v1.ts";
import { dns1123Label } from "../names.ts";
import { compareQuantity } from "../quantity.ts";
import {
  validatePodCertificateProjection,
  validateTrustBundleProjection,
} from "./certificate-projections.ts";
import type { Errors } from "./errors.ts";
import { validateRelativePath } from "./paths.ts";
import { validateFieldRef, validateResourceFieldRef } from "./references.ts";
import { validateUnixId } from "./security-context.ts";
import { validateInlineVolumeSource, volumeType } from "./volume-sources.ts";

/**
 * Validates the path of a projected file. Names that start with ".." are reserved for atomic
 * updates.
 */
function validateLocalNonReservedPath(path: string, field: string, errors: Errors): void {
  validateRelativePath(path, field, errors);
  if (path.startsWith("..") && path !== ".." && !path.startsWith("../"))
    errors.invalid(field, path, "must not start with '..'");
}

function validateDownwardFiles(
  list: readonly core.DownwardAPIVolumeFile[] | undefined,
  field: string,
  errors: Errors,
): void {
  // Upstream's error paths omit the ".items[i]" segment.
  const at = field.replace(/\.items$/, "");
  list?.forEach((item) => {
    if (!item.path) errors.required(`${at}.path`);
    else validateLocalNonReservedPath(item.path, `${at}.path`, errors);
    validateMode(item.mode, `${at}.mode`, errors);
    validateUnixId(item.user, `${at}.user`, errors);
    if (item.fieldRef && item.resourceFieldRef)
      errors.invalid(
        at,
        "resource",
        "fieldRef and resourceFieldRef can not be specified simultaneously",
      );
    if (item.fieldRef) validateFieldRef(item.fieldRef, `${at}.fieldRef`, errors, true);
    else if (item.resourceFieldRef)
      validateResourceFieldRef(item.resourceFieldRef, `${at}.resourceFieldRef`, errors, true);
    else errors.required(at, "one of fieldRef and resourceFieldRef is required");
  });
}

function validateMode(value: number | undefined, field: string, errors: Errors): void {
  if (value !== undefined && (value < 0 || value > 0o777))
    errors.invalid(field, value, "must be a number between 0 and 0777 (octal), both inclusive");
}

function validateItems(
  list: readonly core.KeyToPath[] | undefined,
  field: string,
  errors: Errors,
): void {
  (list ?? []).forEach((item, i) => {
    if (!item.key) errors.required(`${field}[${i}].key`);
    if (!item.path) errors.required(`${field}[${i}].path`);
    else validateLocalNonReservedPath(item.path, `${field}[${i}].path`, errors);
    validateMode(item.mode, `${field}[${i}].mode`, errors);
    validateUnixId(item.user, `${field}[${i}].user`, errors);
  });
}

function validateProjected(
  source: core.ProjectedVolumeSource,
  field: string,
  errors: Errors,
): void {
  validateMode(source.defaultMode, `${field}.defaultMode`, errors);
  validateUnixId(source.defaultUser, `${field}.defaultUser`, errors);
  const paths = new Set<string>();
  const checkUniquePath = (path: string | undefined, badValue = path) => {
    if (path && paths.has(path)) errors.invalid(field, badValue, "conflicting duplicate paths");
    if (path) paths.add(path);
  };
  const addPath = (path: string, at: string) => {
    validateLocalNonReservedPath(path, at, errors);
    checkUniquePath(path);
  };
  (source.sources ?? []).forEach((s, i) => {
    const at = `${field}.sources[${i}]`;
    for (const type of ["secret", "configMap"] as const) {
      const keyed = s[type];
      if (keyed && !keyed.name) errors.required(`${at}.${type}.name`);
      validateItems(keyed?.items, `${at}.${type}.items`, errors);
      for (const { path } of keyed?.items ?? []) checkUniquePath(path, keyed?.name ?? "");
    }
    validateDownwardFiles(s.downwardAPI?.items, `${at}.downwardAPI.items`, errors);
    for (const { path } of s.downwardAPI?.items ?? []) checkUniquePath(path);
    if (s.serviceAccountToken) {
      const { expirationSeconds: seconds, path } = s.serviceAccountToken;
      const invalid = (why: string) =>
        errors.invalid(
          `${at}.serviceAccountToken.expirationSeconds`,
          seconds,
          `may not specify a duration ${why}`,
        );
      if (seconds !== undefined && seconds < 600) invalid("less than 10 minutes");
      if (seconds !== undefined && seconds > 2 ** 32) invalid("larger than 2^32 seconds");
      if (!path) errors.required(`${field}.path`);
      else validateLocalNonReservedPath(path, `${field}.path`, errors);
    }
    for (const type of ["serviceAccountToken", "clusterTrustBundle", "podCertificate"] as const)
      validateUnixId(s[type]?.user, `${at}.${type}.user`, errors);
    if (s.clusterTrustBundle)
      validateTrustBundleProjection(
        s.clusterTrustBundle,
        `${at}.clusterTrustBundle`,
        errors,
        addPath,
      );
    if (s.podCertificate)
      validatePodCertificateProjection(s.podCertificate, `${at}.podCertificate`, errors, addPath);
    if (Object.keys(s).length > 1)
      errors.forbidden(at, "may not specify more than 1 volume type per source");
  });
}

/** Validates emptyDir and the volume types whose files the kubelet writes. */
function validateContents(v: core.Volume, at: string, errors: Errors): void {
  const type = volumeType(v);
  if (type === "emptyDir") {
    const { sizeLimit, mode: bits } = v.emptyDir!;
    if (sizeLimit !== undefined && compareQuantity(sizeLimit, "0") < 0)
      errors.forbidden(
        `${at}.emptyDir.sizeLimit`,
        "SizeLimit field must be a valid resource quantity",
      );
    if (bits !== undefined && (bits < 0 || bits > 0o1777))
      errors.invalid(
        `${at}.emptyDir.mode`,
        bits,
        "must be a number between 0 and 01777 (octal), both inclusive",
      );
  }
  if (type === "projected") validateProjected(v.projected!, `${at}.projected`, errors);
  if (type !== "configMap" && type !== "secret" && type !== "downwardAPI") return;
  if (type === "configMap" && !v.configMap!.name) errors.required(`${at}.configMap.name`);
  if (type === "secret" && !v.secret!.secretName) errors.required(`${at}.secret.secretName`);
  validateMode(v[type]!.defaultMode, `${at}.${type}.defaultMode`, errors);
  validateUnixId(v[type]!.defaultUser, `${at}.${type}.defaultUser`, errors);
  if (type === "downwardAPI") validateDownwardFiles(v[type]!.items, `${at}.${type}.items`, errors);
  else validateItems(v[type]!.items, `${at}.${type}.items`, errors);
}

/** Validates the volumes, and returns the valid ones by name. */
export function validateVolumes(
  list: readonly core.Volume[] | undefined,
  field: string,
  errors: Errors,
): Map<string, core.Volume> {
  const names = new Map<string, core.Volume>();
  // Volumes that failed earlier checks.
  const faulty = new Set(
    errors.list.map((error) => error.field.slice(0, error.field.indexOf("]", field.length) + 1)),
  );
  (list ?? []).forEach((v, i) => {
    const at = `${field}[${i}]`;
    const before = errors.list.length;
    if (!v.name) errors.required(`${at}.name`);
    else {
      errors.invalidEach(`${at}.name`, v.name, dns1123Label(v.name));
      if (names.has(v.name)) errors.duplicate(`${at}.name`, v.name);
    }
    validateInlineVolumeSource(v, at, errors);
    validateContents(v, at, errors);
    // An invalid volume cannot be mounted.
    if (errors.list.length === before && !faulty.has(at)) names.set(v.name, v);
  });
  return names;
}

const propagations = ["Bidirectional", "HostToContainer", "None"];

export function validateVolumeMounts(
  c: core.Container,
  volumes: ReadonlyMap<string, core.Volume>,
  field: string,
  errors: Errors,
): void {
  const paths = new Set<string>();
  const privileged = c.securityContext?.privileged;
  const devices = new Map(c.volumeDevices?.map(({ name, devicePath }) => [name, devicePath]));
  const devicePaths = new Set(devices.values());
  c.volumeMounts?.forEach((m, i) => {
    const at = `${field}[${i}]`;
    if (!m.name) errors.required(`${at}.name`);
    if (!volumes.has(m.name)) errors.notFound(`${at}.name`, m.name);
    if (!m.mountPath) errors.required(`${at}.mountPath`);
    if (paths.has(m.mountPath)) errors.invalid(`${at}.mountPath`, m.mountPath, "must be unique");
    paths.add(m.mountPath);
    if (devices.has(m.name))
      errors.invalid(`${at}.name`, m.name, "must not already exist in volumeDevices");
    if (devicePaths.has(m.mountPath))
      errors.invalid(
        `${at}.mountPath`,
        m.mountPath,
        "must not already exist as a path in volumeDevices",
      );
    if (m.subPath && m.subPathExpr)
      errors.invalid(
        `${at}.subPathExpr`,
        m.subPathExpr,
        "subPathExpr and subPath are mutually exclusive",
      );
    // For the remaining checks, upstream's error paths omit the mount's index.
    if (m.mountPropagation !== undefined && !propagations.includes(m.mountPropagation))
      errors.notSupported(`${field}.mountPropagation`, m.mountPropagation, propagations);
    if (m.mountPropagation === "Bidirectional" && !privileged)
      errors.forbidden(
        `${field}.mountPropagation`,
        "Bidirectional mount propagation is available only to privileged containers",
      );
    const recursive = ["Disabled", "Enabled", "IfPossible"];
    if (m.recursiveReadOnly !== undefined && !recursive.includes(m.recursiveReadOnly))
      errors.notSupported(`${field}.recursiveReadOnly`, m.recursiveReadOnly, recursive);
    else if (m.recursiveReadOnly !== undefined && m.recursiveReadOnly !== "Disabled") {
      if (!m.readOnly)
        errors.forbidden(
          `${field}.recursiveReadOnly`,
          "may only be specified when readOnly is true",
        );
      if (m.mountPropagation && m.mountPropagation !== "None")
        errors.forbidden(
          `${field}.recursiveReadOnly`,
          "may only be specified when mountPropagation is None or not specified",
        );
    }
    for (const key of ["subPath", "subPathExpr"] as const)
      if (m[key]) validateRelativePath(m[key], `${field}.${key}`, errors);
  });
}

/** Validates raw block devices, which must be backed by PVCs. */
export function validateVolumeDevices(
  c: core.Container,
  volumes: ReadonlyMap<string, core.Volume>,
  field: string,
  errors: Errors,
): void {
  if (!c.volumeDevices) return;
  const mounts = new Map(c.volumeMounts?.map(({ name, mountPath }) => [name, mountPath]));
  const mountPaths = new Set(mounts.values());
  const names = new Set<string>();
  const paths = new Set<string>();
  c.volumeDevices.forEach(({ name, devicePath }, i) => {
    const at = `${field}[${i}]`;
    const volume = volumes.get(name);
    if (!name) errors.required(`${at}.name`);
    if (names.has(name)) errors.invalid(`${at}.name`, name, "must be unique");
    if (!volume) errors.notFound(`${at}.name`, name);
    else if (!volume.persistentVolumeClaim && !volume.ephemeral)
      errors.invalid(
        `${at}.name`,
        name,
        "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode",
      );
    if (!devicePath) errors.required(`${at}.devicePath`);
    if (paths.has(devicePath)) errors.invalid(`${at}.devicePath`, devicePath, "must be unique");
    if (devicePath?.split("/").includes(".."))
      errors.invalid(`${at}.devicePath`, devicePath, "can not contain backsteps ('..')");
    else paths.add(devicePath);
    if (mounts.has(name))
      errors.invalid(`${at}.name`, name, "must not already exist in volumeMounts");
    if (mountPaths.has(devicePath))
      errors.invalid(
        `${at}.devicePath`,
        devicePath,
        "must not already exist as a path in volumeMounts",
      );
    if (name) names.add(name);
  });
}
