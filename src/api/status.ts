// The errors of the REST API: metav1.Status with upstream's reasons, codes and
// texts (k8s.io/apimachinery/pkg/api/errors).
import type * as metaV1 from "./gen/meta/v1.ts";
import { truncated } from "./limits.ts";

export type Status = metaV1.Status;

/** An API error with its metav1.Status. */
export class StatusError extends Error {
  readonly status: Status;
  constructor(status: Status, options?: ErrorOptions) {
    super(status.message ?? status.reason ?? `HTTP ${status.code}`, options);
    this.name = "StatusError";
    this.status = status;
  }
  get code(): number {
    return this.status.code ?? 500;
  }
  get reason(): string {
    return this.status.reason ?? "";
  }
}

export function isReason(error: unknown, reason: string): boolean {
  return error instanceof StatusError && error.reason === reason;
}
/** Whether the object or its resource does not exist. */
export const isNotFound = (e: unknown) => isReason(e, "NotFound");
/** For `catch`: turns NotFound into undefined, and throws any other error again. */
export function ignoreNotFound(error: unknown): undefined {
  if (!isNotFound(error)) throw error;
}
/** Whether authorization or admission denied a request. */
export const isForbidden = (e: unknown) => isReason(e, "Forbidden");
/**
 * Whether the object was changed or recreated. A patch with the old UID fails as Invalid rather
 * than Conflict.
 */
export const isConflict = (e: unknown) =>
  isReason(e, "Conflict") ||
  (isReason(e, "Invalid") &&
    ((e as StatusError).status.details?.causes ?? []).some((c) => c.field === "metadata.uid"));
/** Whether a create failed because an object has that name. */
export const isAlreadyExists = (e: unknown) => isReason(e, "AlreadyExists");
/** Whether a create failed because the namespace is terminating. */
export const isNamespaceTerminating = (e: unknown) =>
  e instanceof StatusError &&
  (e.status.details?.causes ?? []).some((c) => c.reason === "NamespaceTerminating");
/** Whether a resourceVersion is newer than the server's, as it is after a restore. */
export const isVersionTooLarge = (e: unknown) =>
  e instanceof StatusError &&
  (e.status.details?.causes ?? []).some((c) => c.reason === "ResourceVersionTooLarge");
export const isGone = (e: unknown) => isReason(e, "Expired") || isReason(e, "Gone");

interface GroupResource {
  group?: string;
  /** The resource's plural, or the kind for Invalid. */
  resource: string;
}

const qualified = (r: GroupResource) => (r.group ? `${r.resource}.${r.group}` : r.resource);

function failure(
  code: number,
  reason: string,
  message: string,
  details?: metaV1.StatusDetails,
): StatusError {
  return new StatusError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message,
    ...(reason ? { reason: reason as metaV1.StatusReason } : {}),
    ...(details ? { details } : {}),
    code,
  });
}

const detailsOf = (r: GroupResource, name: string): metaV1.StatusDetails => ({
  ...(name ? { name } : {}),
  ...(r.group ? { group: r.group } : {}),
  ...(r.resource ? { kind: r.resource } : {}),
});

export const notFound = (r: GroupResource, name: string) =>
  failure(404, "NotFound", `${qualified(r)} ${JSON.stringify(name)} not found`, detailsOf(r, name));
export const alreadyExists = (r: GroupResource, name: string) =>
  failure(
    409,
    "AlreadyExists",
    `${qualified(r)} ${JSON.stringify(name)} already exists`,
    detailsOf(r, name),
  );
export const conflict = (r: GroupResource, name: string, why: string) =>
  failure(
    409,
    "Conflict",
    `Operation cannot be fulfilled on ${qualified(r)} ${JSON.stringify(name)}: ${why}`,
    detailsOf(r, name),
  );
export const unauthorized = (why = "Unauthorized") => failure(401, "Unauthorized", why);
export const forbidden = (r: GroupResource, name: string, why: string) =>
  failure(
    403,
    "Forbidden",
    qualified(r)
      ? `${qualified(r)}${name ? ` ${JSON.stringify(name)}` : ""} is forbidden: ${why}`
      : `forbidden: ${why}`,
    detailsOf(r, name),
  );
export const badRequest = (why: string) => failure(400, "BadRequest", why);
export const entityTooLarge = (why: string) =>
  failure(413, "RequestEntityTooLarge", `Request entity too large: ${why}`);
export const gone = (why: string) => failure(410, "Expired", why);
export const methodNotAllowed = () =>
  failure(
    405,
    "MethodNotAllowed",
    "the server does not allow this method on the requested resource",
    {},
  );
export const notAcceptableWithMessage = (why: string) => failure(406, "NotAcceptable", why);
export const notAcceptable = (types: string[]) =>
  failure(406, "NotAcceptable", `only the following media types are accepted: ${types.join(", ")}`);
export const unsupportedMediaType = (types: string[]) =>
  failure(
    415,
    "UnsupportedMediaType",
    `the body of the request was in an unknown format - accepted media types include: ${types.join(", ")}`,
  );
export const tooManyRequests = (why: string, seconds: number) =>
  failure(429, "TooManyRequests", why, { retryAfterSeconds: seconds });
export const internalError = (why: string) =>
  failure(500, "InternalError", `Internal error occurred: ${why}`, { causes: [{ message: why }] });
/** A 500 error without a reason, and with the message unchanged. */
export const unknownError = (why: string) => failure(500, "", why);

/**
 * A client's mistake for which upstream responds with an `unknownError`. REST does the same, and
 * gRPC reports an invalid argument.
 */
export class ClientMistakeError extends StatusError {
  /** The paths of the fields that are wrong, where they are known. */
  readonly fields: readonly string[];
  constructor(why: string, fields: readonly string[] = [], options?: ErrorOptions) {
    super(unknownError(why).status, options);
    this.fields = fields;
  }
}

export const serviceUnavailable = (why: string) => failure(503, "ServiceUnavailable", why);
export const timeout = (why: string, seconds = 0) =>
  failure(504, "Timeout", `Timeout: ${why}`, { retryAfterSeconds: seconds });

const reasons: Readonly<Record<number, string>> = {
  400: "BadRequest",
  401: "Unauthorized",
  403: "Forbidden",
  404: "NotFound",
  429: "TooManyRequests",
  503: "ServiceUnavailable",
};

/** Wraps a plain-text error of a kubelet or a runtime in a Status, without gRPC's prefix. */
export const errorFromText = (code: number, text: string): StatusError =>
  failure(
    code,
    reasons[code] ?? "InternalError",
    text.trim().replace(/^(rpc error: code = \w+ desc = )+/, "") || `HTTP ${code}`,
  );

/** A validation error for one field (k8s.io/apimachinery/pkg/util/validation/field). */
export interface FieldError {
  reason:
    | "FieldValueRequired"
    | "FieldValueInvalid"
    | "FieldValueNotSupported"
    | "FieldValueDuplicate"
    | "FieldValueForbidden"
    | "FieldValueTooLong"
    | "FieldValueTooShort"
    | "FieldValueTooFew"
    | "FieldValueTooMany"
    | "FieldValueTypeInvalid"
    | "FieldValueNotFound"
    | "InternalError";
  /** "spec.containers[0].name" */
  field: string;
  /** Upstream's text, such as `Required value: a name is needed`. */
  message: string;
}

/** Several errors as one message, in the form of upstream's aggregate errors. */
export function aggregateMessages(errors: readonly string[]): string {
  const distinct = [...new Set(errors)];
  return distinct.length === 1 ? distinct[0]! : `[${distinct.join(", ")}]`;
}

/**
 * The maximum number of causes in a Status, and the maximum length of a cause's field and message.
 */
export const MAX_CAUSES = 200;
export const MAX_CAUSE_LENGTH = 8192;

/** Builds a 422 Invalid error with one cause per field error, and upstream's message format. */
export function invalid(
  kind: { group?: string; kind: string },
  name: string,
  all: readonly FieldError[],
): StatusError {
  const errors = all.slice(0, MAX_CAUSES).map((e) => ({
    ...e,
    field: truncated(e.field, MAX_CAUSE_LENGTH),
    message: truncated(e.message, MAX_CAUSE_LENGTH),
  }));
  const texts = errors.map((e) => `${e.field}: ${e.message}`);
  if (all.length > MAX_CAUSES) texts.push(`only the first ${MAX_CAUSES} errors are listed`);
  const list = texts.length === 1 ? texts[0] : `[${texts.join(", ")}]`;
  return failure(
    422,
    "Invalid",
    `${qualified({ group: kind.group, resource: kind.kind })} ${JSON.stringify(name)} is invalid: ${list}`,
    {
      ...detailsOf({ group: kind.group, resource: kind.kind }, name),
      causes: errors.map((e) => ({
        reason: e.reason as metaV1.CauseType,
        message: e.message,
        field: e.field,
      })),
    },
  );
}
