// Where a volume's data is, and who may have it (pkg/apis/core/validation, ValidatePersistentVolumeSpec).
import type * as core from "../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain } from "../names.ts";
import { accessModes, positiveQuantity } from "./claim.ts";
import type { Errors } from "./errors.ts";
import { nodeSelector } from "./node-selector.ts";
import { MORE_TYPES, missingParts, typeName, volumeTypes } from "./volume.ts";

/** @param inline it stands in a VolumeAttachment, and has no object of its own */
export function volumeSpec(spec: core.PersistentVolumeSpec, field: string, errors: Errors, inline = false): void {
  if (!spec.accessModes?.length) errors.required(`${field}.accessModes`);
  accessModes(spec.accessModes, `${field}.accessModes`, errors);
  if (inline) {
    for (const key of ["claimRef", "capacity", "nodeAffinity", "storageClassName"] as const)
      if (spec[key] && (typeof spec[key] === "string" || Object.keys(spec[key]).length > 0))
        errors.forbidden(`${field}.${key}`, "may not be specified in the context of inline volumes");
    if (!spec.csi) errors.required(`${field}.csi`, "has to be specified in the context of inline volumes");
  } else own(spec, field, errors);
  if (spec.csi) secrets(spec.csi, `${field}.csi`, errors);
  const [first, ...others] = volumeTypes.filter((type) => type in spec);
  if (!first) errors.required(field, "must specify a volume type");
  for (const other of others) errors.forbidden(`${field}.${typeName(other)}`, MORE_TYPES);
  if (first) missingParts(first, (spec as Record<string, unknown>)[first] as Record<string, unknown>, `${field}.${first}`, errors);
  if (spec.local && !spec.nodeAffinity) errors.required(`${field}.nodeAffinity`, "Local volume requires node affinity");
  if (/^\/+$/.test(spec.hostPath?.path ?? "") && spec.persistentVolumeReclaimPolicy === "Recycle")
    errors.forbidden(`${field}.persistentVolumeReclaimPolicy`, "may not be 'recycle' for a hostPath mount of '/'");
  const attributes = spec.volumeAttributesClassName;
  if (attributes === undefined) return;
  if (attributes === "") errors.required(`${field}.volumeAttributesClassName`, "an empty string is disallowed");
  else errors.names(`${field}.volumeAttributesClassName`, attributes, dns1123Subdomain(attributes));
  if (!spec.csi) errors.required(`${field}.csi`, "has to be specified when using volumeAttributesClassName");
}

/** A volume is in no namespace, so it has to name that of each Secret. Upstream leaves the one for staging unchecked. */
function secrets(csi: core.CSIPersistentVolumeSource, field: string, errors: Errors): void {
  for (const key of ["controllerPublishSecretRef", "controllerExpandSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef"] as const) {
    if (!csi[key]) continue;
    const { name, namespace } = csi[key];
    if (name) errors.names(`${field}.${key}.name`, name, dns1123Subdomain(name));
    // The rules that pods' volumes share tell of that one.
    else if (key !== "nodePublishSecretRef") errors.required(`${field}.${key}.name`);
    if (namespace) errors.names(`${field}.${key}.namespace`, namespace, dns1123Label(namespace));
    else errors.required(`${field}.${key}.namespace`);
  }
}

function own(spec: core.PersistentVolumeSpec, field: string, errors: Errors): void {
  const capacity = Object.entries(spec.capacity ?? {});
  if (capacity.length === 0) errors.required(`${field}.capacity`);
  if (capacity.length !== 1 || capacity[0]![0] !== "storage") errors.notSupported(`${field}.capacity`, spec.capacity ?? null, ["storage"]);
  for (const [name, quantity] of capacity) positiveQuantity(quantity, `${field}.capacity[${name}]`, errors);
  if (spec.nodeAffinity?.required) nodeSelector(spec.nodeAffinity.required, `${field}.nodeAffinity.required`, errors);
  else if (spec.nodeAffinity) errors.required(`${field}.nodeAffinity.required`, "must specify required node constraints");
  if (spec.storageClassName) errors.names(`${field}.storageClassName`, spec.storageClassName, dns1123Subdomain(spec.storageClassName));
}
