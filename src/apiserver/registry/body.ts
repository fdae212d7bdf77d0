// Decodes and defaults request bodies, with upstream's error messages.

import { DecodeError, decodeJson } from "../../api/codec/json.ts";
import { isObject } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { MAX_STRICT_ERRORS, truncated } from "../../api/limits.ts";
import { apiVersion, parseApiVersion } from "../../api/object.ts";
import { schemaForVersion } from "../../api/schema.ts";
import { badRequest, invalid, MAX_CAUSE_LENGTH, StatusError } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import type { ApiObject, MutableObject } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import {
  type Duplicates,
  duplicateErrors,
  sortedErrors,
  structErrors,
  warningsOf,
} from "./strict.ts";

/** Upstream holds all 64 bits of an integer field, and this server those of a double. */
export const INEXACT_INTEGER = `cannot be stored exactly: use a value between -${Number.MAX_SAFE_INTEGER} and ${Number.MAX_SAFE_INTEGER}, exclusive`;

/** The kind and request for which a body is decoded. */
export interface RequestScope {
  readonly info: Kind;
  readonly gates: FeatureGates;
  readonly context: RequestContext;
}

export interface Body extends Duplicates {
  /** The parsed JSON, YAML or CBOR, or the object decoded from protobuf. */
  readonly value: unknown;
  readonly isYaml?: boolean;
  /** Set if the value is the result of a patch: the strict errors of the patch itself. */
  readonly patchErrors?: readonly string[];
  readonly isProtobuf?: boolean;
  /** The result of a server-side apply, which upstream does not decode again. */
  readonly isApplyResult?: boolean;
}

/** The body cannot be decoded as its kind. */
export class BodyDecodeError extends StatusError {
  readonly detail: string;
  constructor(info: Kind, detail: string, sent: Pick<Kind, "kind" | "version"> = info) {
    super(
      badRequest(
        `${sent.kind} in version ${JSON.stringify(sent.version)} cannot be handled as a ${info.kind}: ${detail}`,
      ).status,
    );
    this.detail = detail;
  }
}

const undecodable = (info: Kind, detail: string) => new BodyDecodeError(info, detail);

/** "/v1" spells out the empty name of the core group. */
export const canonicalVersion = (given: string): string => given.replace(/^\/(?=[^/]+$)/, "");

/**
 * Returns a body's apiVersion and kind. If either is missing, it defaults to the value implied by
 * the request path.
 */
function typeOf(
  info: Kind,
  body: { kind?: unknown; apiVersion?: unknown },
): [apiVersion: string, kind: string] {
  const stringOr = (given: unknown, expected: string): string =>
    (typeof given === "string" && given) || expected;
  return [
    canonicalVersion(stringOr(body.apiVersion, apiVersion(info))),
    stringOr(body.kind, info.kind),
  ];
}

/**
 * Throws 422 if a custom resource has the wrong kind or apiVersion. Upstream detects this in
 * validation rather than in decoding.
 */
export function validateCustomType(info: Kind, body: Partial<MutableObject>): void {
  const [given, kind] = typeOf(info, body);
  const errors = new ErrorList();
  if (kind !== info.kind) errors.invalid("kind", kind, `must be ${info.kind}`);
  if (given !== apiVersion(info))
    errors.invalid("apiVersion", given, `must be ${apiVersion(info)}`);
  if (errors.list.length > 0)
    throw invalid(
      { group: parseApiVersion(given).group, kind },
      String(body.metadata?.name ?? ""),
      errors.list,
    );
}

const wrongVersion = (info: Kind, given: string): StatusError =>
  badRequest(
    `the API version in the data (${given}) does not match the expected API version (${apiVersion(info)})`,
  );

/**
 * Throws 400 if a custom resource lacks kind or apiVersion. Upstream infers them from the request
 * path only for built-in kinds.
 */
export function requireCustomType(info: Kind, body: unknown): void {
  if (body !== null && !isObject(body)) return;
  if (!body?.kind) {
    const text = truncated(stringifyJson(body), MAX_CAUSE_LENGTH);
    throw badRequest(
      `the object provided is unrecognized (must be of type ${info.kind}): Object 'Kind' is missing in '${text}'`,
    );
  }
  if (!body.apiVersion) throw wrongVersion(info, "");
}

function checkType(info: Kind, body: object, equivalentVersions: readonly string[]): void {
  const [given, kind] = typeOf(info, body);
  const isExpected = given === apiVersion(info) || equivalentVersions.includes(given);
  if (isExpected && kind === info.kind) return;
  if (info.schema.customShape && isExpected) validateCustomType(info, body);
  const sent = { ...parseApiVersion(given), kind };
  if (info.schema.customShape || (kind === info.kind && kindOf(sent)))
    throw wrongVersion(info, given);
  const detail = kindOf(sent)
    ? `converting (${sent.version}.${kind}) to (${info.group.split(".")[0] || "core"}.${info.kind}): unknown conversion`
    : `no kind ${JSON.stringify(kind)} is registered for version ${JSON.stringify(given)} in scheme "pkg/api/legacyscheme/scheme.go:30"`;
  throw new BodyDecodeError(info, detail, sent);
}

/**
 * Returns a mutable, defaulted object. Throws 400 if decoding or strict field validation fails.
 * @param equivalentVersions other API versions with the same schema
 */
export function decodeBody(
  { info, gates, context }: RequestScope,
  body: Body,
  equivalentVersions: readonly string[] = [],
): MutableObject {
  // Go decodes null, and so an empty YAML document, as a value without fields.
  const value = body.value ?? {};
  if (typeof value !== "object" || Array.isArray(value))
    throw undecodable(
      info,
      `json: cannot unmarshal ${Array.isArray(value) ? "array" : typeof value} into Go value of type ${info.version}.${info.kind}`,
    );
  checkType(info, value, equivalentVersions);
  let decoded: ReturnType<typeof decodeJson>;
  try {
    decoded = decodeJson(schemaForVersion(gates.version, info.schema), value, {
      skipPruning: body.isApplyResult,
    });
  } catch (error) {
    if (error instanceof DecodeError) throw undecodable(info, error.message);
    throw error;
  }
  // Protobuf has no strict decoding: unknown fields from a newer client are silently ignored.
  if (!body.isProtobuf && !body.isApplyResult)
    reportStrictErrors(info, strictErrorsOf(info, body, decoded.unknownFields), context);
  const object = decoded.object as Partial<MutableObject> as MutableObject;
  object.metadata ??= {};
  if (object.apiVersion) object.apiVersion = canonicalVersion(object.apiVersion);
  if (decoded.rounded) {
    const errors = new ErrorList();
    errors.invalid(decoded.rounded.field, decoded.rounded.value, INEXACT_INTEGER);
    throw invalid(info, object.metadata.name ?? "", errors.list);
  }
  info.defaults?.(object, gates);
  return object;
}

/**
 * The spec, if a status write left it untouched. It needs no decoding, because the stored spec is
 * kept.
 */
export function unchangedSpec(
  { schema, statusDefaultsReadSpec }: Kind,
  { spec }: ApiObject,
  next: unknown,
): unknown {
  return !schema.customShape && !statusDefaultsReadSpec && (next as ApiObject | null)?.spec === spec
    ? spec
    : undefined;
}

function strictErrorsOf(info: Kind, body: Body, unknownFields: readonly string[]): string[] {
  const duplicates = body.patchErrors ?? duplicateErrors(body);
  if (info.schema.customShape) return [...duplicates, ...unknownFields];
  return body.patchErrors || body.isYaml
    ? sortedErrors(body.value, unknownFields, duplicates)
    : structErrors(body.value, unknownFields, body);
}

/** Rejects, warns about or ignores unknown and duplicate fields, according to fieldValidation. */
function reportStrictErrors(info: Kind, found: readonly string[], context: RequestContext): void {
  if (found.length === 0) return;
  const { fieldValidation = "Warn" } = context;
  if (fieldValidation === "Strict")
    throw undecodable(info, `strict decoding error: ${limited(found).join(", ")}`);
  if (fieldValidation === "Warn")
    for (const warning of limited(found.flatMap(warningsOf))) context.warn?.(warning);
}

const limited = (errors: readonly string[]): string[] =>
  errors.slice(0, MAX_STRICT_ERRORS).map((text) => truncated(text, MAX_CAUSE_LENGTH));

/** An applied configuration is checked for duplicates only after it has been merged. */
export function reportAppliedDuplicates({ info, gates, context }: RequestScope, body: Body): void {
  const errors = duplicateErrors(body);
  if (errors.length === 0 || context.fieldValidation !== "Strict")
    return reportStrictErrors(info, errors, context);
  const what = gates.has("PatchDecodingErrors") ? "patch" : "YAML";
  const cause = limited(errors).join(", ");
  throw badRequest(`error strict decoding ${what}: error converting YAML to JSON: ${cause}`);
}
