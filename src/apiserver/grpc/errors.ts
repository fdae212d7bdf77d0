// Converts REST API errors to gRPC errors.
import {
  builtinSchema,
  decodeProtobuf,
  encodeMessage,
  isProtobuf,
} from "../../api/codec/protobuf.ts";
import { messageSchema } from "../../api/schema.ts";
import {
  badRequest,
  type ClientMistakeError,
  errorFromText,
  MAX_CAUSES,
  type Status,
} from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { elide, ShortenableError } from "../../rpc/grpc/trailer-budget.ts";
import { Code, type RpcError } from "../../rpc/model/types.ts";

const STATUS = "k8s.io.apimachinery.pkg.apis.meta.v1.Status";

const codes: Readonly<Record<number, Code>> = {
  400: Code.InvalidArgument,
  401: Code.Unauthenticated,
  403: Code.PermissionDenied,
  404: Code.NotFound,
  405: Code.Unimplemented,
  406: Code.Unimplemented,
  409: Code.Aborted,
  410: Code.OutOfRange,
  413: Code.ResourceExhausted,
  415: Code.InvalidArgument,
  422: Code.InvalidArgument,
  429: Code.ResourceExhausted,
  503: Code.Unavailable,
  504: Code.DeadlineExceeded,
};

function codeOf({ code = 500, reason }: Status): Code {
  if (reason === "AlreadyExists") return Code.AlreadyExists;
  // An admission webhook can deny a request with any code.
  return codes[code] ?? (code < 500 ? Code.FailedPrecondition : Code.Internal);
}

/** A shortened error keeps one cause for every so many characters of its message. */
const CAUSE_LENGTH = 100;

class ApiError extends ShortenableError {
  readonly #status: Status;

  constructor(status: Status, code: Code) {
    const { code: http = 500, reason, message = reason ?? `HTTP ${http}` } = status;
    const value = encodeMessage(messageSchema(STATUS), status);
    // Generated clients find a detail by its name in cluster.proto, and the typed client by the other.
    const details = ["kubun.cluster.v1.Status", STATUS].map((type) => ({ type, value }));
    super(code, message, { details });
    this.#status = status;
  }

  shortened(length: number): RpcError {
    const { details } = this.#status;
    const short = (text: string | undefined): string | undefined => text && elide(text, length);
    const kept = details?.causes?.slice(0, Math.ceil(length / CAUSE_LENGTH));
    const causes = kept?.map(({ reason, field, message = "" }) => ({
      reason,
      field: short(field),
      message: elide(message, length / kept.length),
    }));
    const status = {
      ...this.#status,
      message: short(this.message),
      details: details && { ...details, name: short(details.name), causes },
    };
    return new ApiError(status, this.code);
  }
}

/** A 403 that the gRPC services decide themselves, with a Status like those of the REST API. */
export class Refusal extends ApiError {
  constructor(message: string) {
    super(errorFromText(403, message).status, Code.PermissionDenied);
  }
}

/** Converts a Status to a gRPC error that carries the Status in its details. */
export const rpcErrorFromStatus = (status: Status, code: Code = codeOf(status)): RpcError =>
  new ApiError(status, code);

/** The Status is that of the REST API, with a cause for each field. */
export function rpcErrorFromMistake({ status, fields }: ClientMistakeError): RpcError {
  const causes = fields
    .slice(0, MAX_CAUSES)
    .map((field) => ({ reason: "FieldValueInvalid" as const, field }));
  const details = causes.length > 0 ? { causes } : undefined;
  return rpcErrorFromStatus({ ...status, details }, Code.InvalidArgument);
}

/** Converts a response body: a Status in JSON or protobuf, or plain text. */
export function rpcErrorFromBody(http: number, body: Uint8Array): RpcError {
  const text = Buffer.from(body).toString();
  if (isProtobuf(body))
    return rpcErrorFromStatus(decodeProtobuf(body, builtinSchema) as unknown as Status);
  try {
    const status = JSON.parse(text) as Status;
    if (status.status === "Failure") return rpcErrorFromStatus({ code: http, ...status });
  } catch {
    // Aggregated API servers may respond with plain text.
  }
  return rpcErrorFromStatus({
    metadata: {},
    code: http,
    ...(http === 404 && { reason: "NotFound" }),
    message: text.trim() || `HTTP ${http}`,
  });
}

export const invalidArgument = (message: string): RpcError =>
  rpcErrorFromStatus(badRequest(message).status);

/** Looks up the value of an enum field, for which a client can send any number. */
export function enumValue<T>(field: string, values: Readonly<Record<number, T>>, given: number): T {
  if (!(given in values)) throw invalidArgument(`unknown ${field} ${given}`);
  return values[given] as T;
}
