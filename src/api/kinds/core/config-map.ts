import { Buffer } from "../../../platform/buffer.ts";
import type * as core from "../../gen/core/v1.ts";
import { age, ageColumn, keyCount, name, nameColumn, text } from "../../printers/column.ts";
import {
  decodedSize,
  MAX_DATA_BYTES,
  validateDataKey,
  validateImmutableData,
} from "../../validation/data.ts";
import type { Rules } from "../model/kind.ts";

export const configMap: Rules<core.ConfigMap> = {
  validate(c, errors, old) {
    let size = 0;
    for (const [key, value] of Object.entries(c.data ?? {})) {
      validateDataKey(key, `data[${key}]`, errors);
      if (c.binaryData && Object.hasOwn(c.binaryData, key))
        errors.invalid(`data[${key}]`, key, "duplicate of key present in binaryData");
      size += Buffer.byteLength(value);
    }
    for (const [key, value] of Object.entries(c.binaryData ?? {})) {
      validateDataKey(key, `binaryData[${key}]`, errors);
      size += decodedSize(value);
    }
    if (size > MAX_DATA_BYTES) errors.tooLong("[]", MAX_DATA_BYTES);
    // Upstream defaults `data` to an empty map, but not `binaryData`.
    validateImmutableData(
      { data: {}, ...c },
      old && { data: {}, ...old },
      ["data", "binaryData"],
      errors,
    );
  },
  table: {
    columns: [nameColumn, text("Data"), ageColumn],
    cells: (c) => [name(c), keyCount(c.data) + keyCount(c.binaryData), age(c)],
  },
};
