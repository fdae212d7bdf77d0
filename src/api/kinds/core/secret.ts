import { Buffer } from "../../../platform/buffer.ts";
import { parseJson } from "../../codec/exact.ts";
import { kindOfValue } from "../../codec/json.ts";
import type * as core from "../../gen/core/v1.ts";
import { age, ageColumn, keyCount, name, nameColumn, text } from "../../printers/column.ts";
import { REDACTED } from "../../secret-content.ts";
import {
  decodedSize,
  MAX_DATA_BYTES,
  validateDataKey,
  validateImmutableData,
} from "../../validation/data.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import { keyPairWarnings } from "../../warnings/key-pair.ts";
import type { Rules } from "../model/kind.ts";

/** The required data keys of each Secret type. */
const secretKeys = new Map<string | undefined, string[]>([
  ["kubernetes.io/dockercfg", [".dockercfg"]],
  ["kubernetes.io/dockerconfigjson", [".dockerconfigjson"]],
  ["kubernetes.io/ssh-auth", ["ssh-privatekey"]],
  ["kubernetes.io/tls", ["tls.crt", "tls.key"]],
]);

const ACCOUNT_NAME = "kubernetes.io/service-account.name";

function validateSecretType({ type, data = {}, metadata }: core.Secret, errors: Errors): void {
  if (type === "kubernetes.io/service-account-token" && !metadata.annotations?.[ACCOUNT_NAME])
    errors.required(`metadata.annotations[${ACCOUNT_NAME}]`);
  if (
    type === "kubernetes.io/basic-auth" &&
    data.username === undefined &&
    data.password === undefined
  )
    for (const key of ["username", "password"]) errors.required(`data[${key}]`);
  if (type === "kubernetes.io/ssh-auth" && data["ssh-privatekey"] === "")
    errors.required("data[ssh-privatekey]");
  for (const key of type?.startsWith("kubernetes.io/docker") ? (secretKeys.get(type) ?? []) : []) {
    if (data[key] === undefined) continue;
    try {
      const config = parseJson(Buffer.from(data[key], "base64").toString());
      if (typeof config !== "object" || Array.isArray(config))
        throw new TypeError(
          `json: cannot unmarshal ${kindOfValue(config)} into Go value of type map[string]interface {}`,
        );
    } catch (error) {
      errors.invalid(`data[${key}]`, REDACTED, (error as Error).message);
    }
  }
}

export const secret: Rules<core.Secret> = {
  fields: {
    type: (s) => s.type,
  },
  defaults(s) {
    s.type ||= "Opaque";
    if (!s.stringData) return;
    // stringData is write-only. Admission and the field manager see it merged into data.
    const written = Object.entries(s.stringData).map(([key, value]) => [
      key,
      Buffer.from(value).toString("base64"),
    ]);
    s.data = { ...s.data, ...Object.fromEntries(written) };
    delete s.stringData;
  },
  validate(s, errors, old) {
    let size = 0;
    for (const [key, value] of Object.entries(s.data ?? {})) {
      validateDataKey(key, `data[${key}]`, errors);
      size += decodedSize(value);
    }
    if (size > MAX_DATA_BYTES) errors.tooLong("data", MAX_DATA_BYTES);
    for (const key of secretKeys.get(s.type) ?? [])
      if (s.data?.[key] === undefined) errors.required(`data[${key}]`);
    validateSecretType(s, errors);
    if (old && s.type !== old.type) errors.invalid("type", s.type, IMMUTABLE);
    validateImmutableData(s, old, ["data"], errors);
  },
  warnings: ({ type, data }) =>
    type === "kubernetes.io/tls"
      ? keyPairWarnings(atob(data?.["tls.crt"] ?? ""), atob(data?.["tls.key"] ?? ""))
      : [],
  table: {
    columns: [nameColumn, text("Type"), text("Data"), ageColumn],
    cells: (s) => [name(s), s.type ?? "", keyCount(s.data), age(s)],
  },
};
