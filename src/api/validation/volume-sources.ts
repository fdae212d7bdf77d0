// Validates the source of a volume in a pod or of a PersistentVolume (pkg/apis/core/validation,
// validateVolumeSource).

import { Buffer } from "../../platform/buffer.ts";
import type * as core from "../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain } from "../names.ts";
import { validatePersistentVolumeClaimSpec } from "./claim.ts";
import type { Errors } from "./errors.ts";
import { validateTemplateMeta } from "./meta.ts";
import { validateRelativePath } from "./paths.ts";

/**
 * @param isPersistent true for a PersistentVolume's source. A PV is cluster-scoped, so its Secret
 *   references need a namespace.
 */
type Rule<T> = (source: T, field: string, errors: Errors, isPersistent: boolean) => void;
/**
 * Maps each volume type to the type of its source. Includes `local`, which only PersistentVolumes
 * have.
 */
type Sources = { [K in keyof core.Volume]-?: NonNullable<core.Volume[K]> } & {
  local: core.LocalVolumeSource;
};

/**
 * The volume types in upstream's order. It validates the first that is set, and rejects the others.
 */
const inlineTypes: readonly string[] =
  "emptyDir hostPath gitRepo gcePersistentDisk awsElasticBlockStore secret nfs iscsi glusterfs flocker persistentVolumeClaim rbd cinder cephfs quobyte downwardAPI fc flexVolume configMap azureFile vsphereVolume photonPersistentDisk portworxVolume azureDisk storageos projected scaleIO csi ephemeral image".split(
    " ",
  );
export const persistentTypes: readonly string[] =
  "hostPath gcePersistentDisk awsElasticBlockStore glusterfs flocker nfs rbd quobyte cephfs iscsi cinder fc flexVolume azureFile vsphereVolume photonPersistentDisk portworxVolume azureDisk scaleIO local storageos csi".split(
    " ",
  );

/**
 * Upstream's irregular spellings in error paths: first for "more than 1 volume type" errors, then
 * for errors in a source's fields.
 */
const namesInMultipleTypesError: Readonly<Record<string, string>> = {
  cephfs: "cephFS",
  downwardAPI: "downwarAPI",
};
const namesInFieldErrors: Readonly<Record<string, string>> = {
  gcePersistentDisk: "persistentDisk",
};

const requiredFields: Readonly<Record<string, readonly string[]>> = {
  awsElasticBlockStore: ["volumeID"],
  azureDisk: ["diskName", "diskURI"],
  azureFile: ["secretName", "shareName"],
  cephfs: ["monitors"],
  cinder: ["volumeID"],
  csi: ["driver"],
  flexVolume: ["driver"],
  gcePersistentDisk: ["pdName"],
  gitRepo: ["repository"],
  glusterfs: ["endpoints", "path"],
  hostPath: ["path"],
  iscsi: ["targetPortal", "iqn"],
  local: ["path"],
  nfs: ["server", "path"],
  persistentVolumeClaim: ["claimName"],
  photonPersistentDisk: ["pdID"],
  portworxVolume: ["volumeID"],
  quobyte: ["volume"],
  rbd: ["monitors", "image"],
  scaleIO: ["gateway", "system", "volumeName"],
  storageos: ["volumeName"],
  vsphereVolume: ["volumePath"],
};

/** Names of SCSI nodes (RFC 3720, 3.2.6.3). */
const scsiNames: Readonly<Record<string, RegExp>> = {
  iqn: /iqn\.\d{4}-\d{2}\.[A-Za-z0-9.-]+:[^,;*&$|\s]+$/,
  eui: /^eui.[A-Za-z0-9]{16}$/,
  naa: /^naa.[A-Za-z0-9]{32}$/,
};

function validateScsiName(
  name: string,
  field: string,
  errors: Errors,
  isPersistent?: boolean,
): void {
  const format = scsiNames[name.slice(0, 3)];
  if (!format && !isPersistent)
    errors.invalid(field, name, "must be valid format starting with iqn, eui, or naa");
  else if (!format?.test(name)) errors.invalid(field, name, "must be valid format");
}

/** Validates a partition number or a SCSI LUN. */
const validateUnitNumber = (
  number: number | undefined,
  field: string,
  errors: Errors,
  first = 0,
) => {
  if (number !== undefined && (number < 0 || number > 255))
    errors.invalid(field, number, `must be between ${first} and 255, inclusive`);
};

export function validateCsiDriverName(name: string, field: string, errors: Errors): void {
  if (name.length > 63) errors.tooLong(field, 63);
  errors.invalidEach(field, name, dns1123Subdomain(name.toLowerCase()));
}

const validatePartition = (s: { partition?: number }, field: string, errors: Errors) =>
  validateUnitNumber(s.partition, `${field}.partition`, errors, 1);

const noBacksteps: Rule<{ path: string }> = ({ path }, field, errors) => {
  if (path?.split("/").includes(".."))
    errors.invalid(`${field}.path`, path, "must not contain '..'");
};

const secretRef: Rule<{ secretRef?: core.SecretReference }> = (
  { secretRef: ref },
  field,
  errors,
  isPersistent,
) => {
  if (ref && !ref.name) errors.required(`${field}.secretRef.name`);
  if (ref && isPersistent && !ref.namespace) errors.required(`${field}.secretRef.namespace`);
};

/** Validates a PV's CSI source. Like upstream, does not validate nodeStageSecretRef. */
function validatePersistentCsi(
  csi: core.CSIPersistentVolumeSource,
  field: string,
  errors: Errors,
): void {
  if (!csi.volumeHandle) errors.required(`${field}.volumeHandle`);
  for (const key of [
    "controllerPublishSecretRef",
    "controllerExpandSecretRef",
    "nodePublishSecretRef",
    "nodeExpandSecretRef",
  ] as const) {
    if (!csi[key]) continue;
    const { name, namespace } = csi[key];
    if (name) errors.invalidEach(`${field}.${key}.name`, name, dns1123Subdomain(name));
    else errors.required(`${field}.${key}.name`);
    if (namespace)
      errors.invalidEach(`${field}.${key}.namespace`, namespace, dns1123Label(namespace));
    else errors.required(`${field}.${key}.namespace`);
  }
}

const rules: { readonly [K in keyof Sources]?: Rule<Sources[K]> } = {
  awsElasticBlockStore: validatePartition,
  azureDisk({ kind, diskURI = "" }, field, errors) {
    const [prefix, form] =
      kind === "Managed"
        ? [
            "/subscriptions/",
            "{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}",
          ]
        : ["https://", "{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd"];
    if (!diskURI.startsWith(prefix))
      errors.notSupported(`${field}.diskURI`, diskURI, [prefix + form]);
  },
  azureFile(s: core.AzureFilePersistentVolumeSource, field, errors) {
    if (s.secretNamespace === "") errors.required(`${field}.secretNamespace`);
  },
  cinder: secretRef,
  csi(s, field, errors, isPersistent) {
    if (s.driver || !errors.gates.has("EmptyDriverNameOnlyRequired"))
      validateCsiDriverName(s.driver ?? "", `${field}.driver`, errors);
    if (isPersistent)
      return validatePersistentCsi(s as core.CSIPersistentVolumeSource, field, errors);
    const name = s.nodePublishSecretRef?.name;
    if (name) errors.invalidEach(`${field}.name`, name, dns1123Subdomain(name));
    else if (s.nodePublishSecretRef) errors.required(`${field}.nodePublishSecretRef.name`);
  },
  ephemeral(s, field, errors) {
    const at = `${field}.volumeClaimTemplate`;
    if (!s.volumeClaimTemplate) errors.required(at);
    else {
      validateTemplateMeta(s.volumeClaimTemplate.metadata, `${at}.metadata`, errors);
      validatePersistentVolumeClaimSpec(s.volumeClaimTemplate.spec ?? {}, `${at}.spec`, errors);
    }
  },
  fc(s, field, errors) {
    const [names, ids] = [s.targetWWNs?.length, s.wwids?.length];
    if (!names && !ids)
      errors.required(
        `${field}.targetWWNs`,
        "must specify either targetWWNs or wwids, but not both",
      );
    if (names && ids)
      errors.invalid(
        `${field}.targetWWNs`,
        s.targetWWNs,
        "targetWWNs and wwids can not be specified simultaneously",
      );
    if (names && s.lun === undefined)
      errors.required(`${field}.lun`, "lun is required if targetWWNs is specified");
    if (names) validateUnitNumber(s.lun, `${field}.lun`, errors);
  },
  flexVolume({ options }, field, errors) {
    for (const key in options)
      if (/(^|\.)(kubernetes|k8s)\.io$/i.test(key.split("/")[0]!))
        errors.invalid(
          `${field}.options[${key}]`,
          key,
          "kubernetes.io and k8s.io namespaces are reserved",
        );
  },
  flocker(s, field, errors) {
    if (!s.datasetName && !s.datasetUUID)
      errors.required(field, "one of datasetName and datasetUUID is required");
    if (s.datasetName && s.datasetUUID)
      errors.invalid(
        field,
        "resource",
        "datasetName and datasetUUID can not be specified simultaneously",
      );
    if (s.datasetName?.includes("/"))
      errors.invalid(`${field}.datasetName`, s.datasetName, "must not contain '/'");
  },
  gcePersistentDisk: validatePartition,
  gitRepo: (s, field, errors) =>
    validateRelativePath(s.directory ?? "", `${field}.directory`, errors),
  glusterfs({ endpointsNamespace: name }: core.GlusterfsPersistentVolumeSource, field, errors) {
    if (name === "")
      errors.invalid(
        `${field}.endpointsNamespace`,
        name,
        "if the endpointnamespace is set, it must be a valid namespace name",
      );
    else if (name !== undefined)
      errors.invalidEach(`${field}.endpointsNamespace`, name, dns1123Label(name));
  },
  hostPath(s, field, errors) {
    if (s.path) noBacksteps(s, field, errors, false);
    else errors.skip(field);
  },
  image({ reference }, field, errors) {
    // Before 1.37, only pods need an image reference, and pod templates do not.
    if (!reference && errors.gates.has("ImageReferenceInTemplates"))
      errors.required(`${field}.reference`);
  },
  iscsi(s, field, errors, isPersistent) {
    if (isPersistent) secretRef(s, field, errors, false);
    if (s.iqn) validateScsiName(s.iqn, `${field}.iqn`, errors, isPersistent);
    validateUnitNumber(s.lun, `${field}.lun`, errors);
    if ((s.chapAuthDiscovery || s.chapAuthSession) && !s.secretRef)
      errors.required(`${field}.secretRef`);
    if (s.initiatorName !== undefined)
      validateScsiName(s.initiatorName, `${field}.initiatorname`, errors, isPersistent);
  },
  local: noBacksteps,
  nfs(s, field, errors) {
    if (!s.path?.startsWith("/"))
      errors.invalid(`${field}.path`, s.path ?? "", "must be an absolute path");
  },
  quobyte(s, field, errors) {
    const form = "must be a host:port pair or multiple pairs separated by commas";
    if (!s.registry) return errors.required(`${field}.registry`, form);
    if ((s.tenant?.length ?? 0) >= 65)
      errors.required(
        `${field}.tenant`,
        "must be a UUID and may not exceed a length of 64 characters",
      );
    else if (!s.registry.split(",").every((pair) => /^(\[[^\]]*\]|[^:]*):[^:]*$/.test(pair)))
      errors.invalid(`${field}.registry`, s.registry, form);
  },
  storageos(s, field, errors, isPersistent) {
    for (const key of ["volumeName", "volumeNamespace"] as const)
      if (s[key]) errors.invalidEach(`${field}.${key}`, s[key], dns1123Label(s[key]));
    secretRef(s, field, errors, isPersistent);
  },
};

const typesOf = (volume: object, types: readonly string[]): string[] =>
  Object.keys(volume)
    .filter((key) => types.includes(key))
    .sort((a, b) => types.indexOf(a) - types.indexOf(b));

/**
 * Returns a volume's type, such as "emptyDir". If several are set, returns the first in upstream's
 * order.
 */
export const volumeType = (volume: core.Volume): string | undefined =>
  typesOf(volume, inlineTypes)[0];
export const persistentVolumeType = (spec: core.PersistentVolumeSpec): string | undefined =>
  typesOf(spec, persistentTypes)[0];

/** Exactly one type is set, and its fields are valid. */
function validateSource(
  volume: object,
  types: readonly string[],
  field: string,
  errors: Errors,
): void {
  const [type, ...others] = typesOf(volume, types);
  if (!type) return errors.required(field, "must specify a volume type");
  validateTypeFields(volume, type, types, field, errors);
  // Additional volume types are forbidden, except for flexVolume in a PV, for which upstream omits
  // the check.
  for (const other of others)
    if (other === "flexVolume" && types === persistentTypes)
      validateTypeFields(volume, other, types, field, errors);
    else {
      errors.forbidden(
        `${field}.${namesInMultipleTypesError[other] ?? other}`,
        "may not specify more than 1 volume type",
      );
      errors.skip(`${field}.${other}`);
    }
}

function validateTypeFields(
  volume: object,
  type: string,
  types: readonly string[],
  field: string,
  errors: Errors,
): void {
  const given = (volume as Record<string, Record<string, unknown>>)[type]!;
  const at = `${field}.${namesInFieldErrors[type] ?? type}`;
  for (const key of requiredFields[type] ?? [])
    if (!(given[key] as string | unknown[] | null | undefined)?.length)
      errors.required(`${at}.${key}`);
  rules[type as keyof Sources]?.(given as never, at, errors, types === persistentTypes);
}

const MAX_ISCSI_INTERFACE = 64;
const INTERFACE_TOO_LONG_MESSAGE =
  "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName is specified.";

/**
 * With initiatorName, the kubelet creates an iSCSI interface whose length-limited name combines the
 * volume name and target portal.
 */
const isInterfaceTooLong = (name: string, iscsi: core.ISCSIVolumeSource | undefined): boolean =>
  iscsi?.initiatorName !== undefined &&
  Buffer.byteLength(`${name}:${iscsi.targetPortal}`) > MAX_ISCSI_INTERFACE;

export function validateInlineVolumeSource(
  volume: core.Volume,
  field: string,
  errors: Errors,
): void {
  validateSource(volume, inlineTypes, field, errors);
  if (isInterfaceTooLong(volume.name, volume.iscsi))
    errors.invalid(`${field}.name`, volume.name, INTERFACE_TOO_LONG_MESSAGE);
}

export function validatePersistentVolumeSource(
  name: string,
  spec: core.PersistentVolumeSpec,
  field: string,
  errors: Errors,
): void {
  validateSource(spec, persistentTypes, field, errors);
  if (isInterfaceTooLong(name, spec.iscsi) && persistentVolumeType(spec) === "iscsi")
    errors.invalid(
      `${field}.iscsi.targetportal`,
      spec.iscsi!.targetPortal,
      INTERFACE_TOO_LONG_MESSAGE,
    );
}
