import { Buffer } from "../../../platform/buffer.ts";
import { defaultVolumeSource } from "../../defaults/volume.ts";
import type * as storage from "../../gen/storage/v1.ts";
import { dns1123Subdomain } from "../../names.ts";
import {
  age,
  ageColumn,
  booleanColumn,
  name,
  nameColumn,
  objectNameColumn,
  text,
} from "../../printers/column.ts";
import { validatePersistentVolumeSpec } from "../../validation/persistent-volume.ts";
import type { Rules } from "../model/kind.ts";
import { validateDriverName } from "./shared.ts";

const MAX_ERROR = 1024;
const MAX_METADATA = 256 * 1024;

export const volumeAttachment: Rules<storage.VolumeAttachment> = {
  unconditionalUpdate: false,
  returnDeletedObject: true,
  statusUpdatePreserves: "metadata",
  immutable: ["spec"],
  defaults({ spec }) {
    if (spec.source?.inlineVolumeSpec) defaultVolumeSource(spec.source.inlineVolumeSpec);
  },
  validate({ spec, status }, errors, old) {
    const checksNames = !old || errors.gates.has("AttachmentNamesOnUpdate");
    if (checksNames) validateDriverName(spec.attacher, "spec.attacher", errors);
    else if (!spec.attacher) errors.required("spec.attacher");
    errors.invalidEach("spec.nodeName", spec.nodeName ?? "", dns1123Subdomain(spec.nodeName ?? ""));
    const { inlineVolumeSpec: inline, persistentVolumeName: name } = spec.source ?? {};
    const exactlyOneMessage =
      "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
    if (!inline && name === undefined) errors.required("spec.source", exactlyOneMessage);
    else if (inline && name !== undefined) {
      errors.forbidden("spec.source", exactlyOneMessage);
      errors.skip("spec.source");
    } else if (name === "")
      errors.required(
        "spec.source.persistentVolumeName",
        "must specify non empty persistentVolumeName",
      );
    if (checksNames && name !== undefined)
      errors.invalidEach("spec.source.persistentVolumeName", name, dns1123Subdomain(name));
    if (inline && name === undefined)
      validatePersistentVolumeSpec(inline, undefined, "spec.source.inlineVolumeSpec", errors);
    const metadata = Object.entries(status?.attachmentMetadata ?? {}).flat();
    if (Buffer.byteLength(metadata.join("")) > MAX_METADATA)
      errors.tooLong("status.attachmentMetadata", MAX_METADATA);
    for (const key of ["attachError", "detachError"] as const) {
      if (Buffer.byteLength(status?.[key]?.message ?? "") > MAX_ERROR)
        errors.tooLong(`status.${key}.message`, MAX_ERROR);
      const code = status?.[key]?.errorCode ?? 0;
      if (code < 0)
        errors.invalid(
          `status.${key}.errorCode`,
          code,
          "must be between 0 and 2147483647, inclusive",
        );
    }
  },
  table: {
    columns: [
      nameColumn,
      objectNameColumn("Attacher"),
      text("PV"),
      text("Node"),
      booleanColumn("Attached"),
      ageColumn,
    ],
    cells: (v) => [
      name(v),
      v.spec.attacher,
      v.spec.source.persistentVolumeName ?? "",
      v.spec.nodeName,
      v.status?.attached ?? false,
      age(v),
    ],
  },
};
