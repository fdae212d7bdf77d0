// The four kinds of PATCH as functions from the current object to the next.

import { copy, isObject } from "../../api/equal.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { goText, PatchError } from "../../api/patch/errors.ts";
import { applyJsonPatch } from "../../api/patch/json.ts";
import { applyMergePatch } from "../../api/patch/merge.ts";
import { applyStrategicMergePatch } from "../../api/patch/strategic.ts";
import type { MessageSchema } from "../../api/schema.ts";
import { isSecret, REDACTED } from "../../api/secret-content.ts";
import {
  badRequest,
  ClientMistakeError,
  entityTooLarge,
  invalid,
  StatusError,
} from "../../api/status.ts";
import type { PatchType } from "../../client/transport.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import type { MutableObject } from "../model/object.ts";
import type { RequestScope } from "./body.ts";
import {
  type Body,
  BodyDecodeError,
  decodeBody,
  unchangedSpec,
  validateCustomType,
} from "./body.ts";
import { duplicateErrors, jsonPatchErrors } from "./strict.ts";

/** Where the error of a strategic merge patch prints the patch. */
const QUOTED_PATCH = /(?<= in map: ).*/s;

const patchFunctions: Record<
  Exclude<PatchType, "apply">,
  (original: unknown, patch: unknown, schema: MessageSchema) => unknown
> = {
  json: applyJsonPatch,
  merge: applyMergePatch,
  strategic: applyStrategicMergePatch,
};

/** Go decodes null as an empty patch, which is what clients send for a nil slice of operations. */
function patchValue(type: Exclude<PatchType, "apply">, value: unknown): unknown {
  if (value === null && type === "merge") throw badRequest("Invalid JSON Patch");
  if (value === null) return type === "json" ? [] : {};
  const sent = Array.isArray(value) ? "array" : typeof value === "boolean" ? "bool" : typeof value;
  const [expected, goType] =
    type === "json" ? ["array", "[]handlers.jsonPatchOp"] : ["object", "map[string]interface {}"];
  if (sent === expected) return value;
  throw badRequest(
    `${type === "strategic" ? "" : "error decoding patch: "}json: cannot unmarshal ${sent} into Go value of type ${goType}`,
  );
}

/**
 * Applies a JSON, merge or strategic merge patch to the current object. The patch's fields are
 * decoded strictly.
 */
export function patchObject(
  scope: RequestScope,
  type: Exclude<PatchType, "apply">,
  current: KubeObject,
  patch: Body,
  subresource = "",
): MutableObject {
  const { info } = scope;
  let next: unknown;
  try {
    next = patchFunctions[type](current, patchValue(type, patch.value), info.schema);
  } catch (error) {
    if (!(error instanceof PatchError)) throw error;
    if (isSecret(current)) error.message = error.message.replace(QUOTED_PATCH, REDACTED);
    if (error.reason === "malformed") throw badRequest(error.message);
    if (error.reason === "internal") throw new ClientMistakeError(error.message);
    if (error.reason === "too-large") throw entityTooLarge(error.message);
    throw unprocessable(error.message);
  }
  // Upstream converts the result of a strategic merge patch without checking its kind and
  // apiVersion.
  if (type === "strategic")
    next = { ...(next as object), kind: current.kind, apiVersion: current.apiVersion };
  else if (info.schema.customShape && next) validateCustomType(info, next);
  const spec = subresource === "status" ? unchangedSpec(info, current, next) : undefined;
  const patchErrors =
    type === "json" ? jsonPatchErrors(patch.value, patch) : duplicateErrors(patch);
  const object = decodePatched(
    scope,
    type,
    { patchErrors, value: spec ? { ...(next as object), spec: undefined } : next },
    patch,
  );
  if (spec) object.spec = spec;
  return object;
}

const goKinds: Readonly<Record<string, string>> = {
  array: "slice",
  object: "map",
  number: "int64",
};

/**
 * Upstream converts the result of a strategic merge patch without JSON, and so has other words for
 * a value that is not the expected map or list.
 */
function asConversionError(detail: string): string {
  const [, sent, type] = /^json: cannot unmarshal (\w+) into .* of type (\S+)$/.exec(detail) ?? [];
  if (!sent || !type) return detail;
  const kind = goKinds[sent] ?? sent;
  if (type.startsWith("map[")) return `cannot restore map from ${kind}`;
  return /^\[\](?!uint8)/.test(type) ? `cannot restore slice from ${kind}` : detail;
}

/** The object was valid before, so a decoding error is reported as an invalid patch. */
function decodePatched(
  scope: RequestScope,
  type: PatchType,
  next: Body,
  patch: Body,
): MutableObject {
  try {
    if (scope.info.schema.customShape && isObject(next.value) && !next.value.kind)
      throw new BodyDecodeError(
        scope.info,
        `Object 'Kind' is missing in '${stringifyJson(next.value)}'`,
      );
    return decodeBody(scope, next);
  } catch (error) {
    if (!(error instanceof BodyDecodeError)) throw error;
    const value = type === "strategic" ? goText(patch.value) : stringifyJson(next.value);
    const detail = type === "strategic" ? asConversionError(error.detail) : error.detail;
    const isHidden = isSecret({ kind: scope.info.kind, apiVersion: apiVersion(scope.info) });
    const message = `Invalid value: ${JSON.stringify(isHidden ? REDACTED : value)}: ${detail}`;
    throw invalid({ kind: "" }, "", [{ reason: "FieldValueInvalid", field: "patch", message }]);
  }
}

function unprocessable(message: string): StatusError {
  return new StatusError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message: `the server rejected our request due to an error in our request: ${message}`,
    reason: "Invalid",
    details: {},
    code: 422,
  });
}

/** A copy that a strategy may change. */
export const mutableCopy = <T extends KubeObject>(object: T): T => copy(object) as T;
