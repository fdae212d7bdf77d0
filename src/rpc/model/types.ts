// The protocol-independent types of RPC clients and servers, shared by gRPC, gRPC-Web, Connect and
// in-process calls.
import type { DescMethod, DescService, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { Peer } from "./peer.ts";

/** gRPC status codes (grpc/grpc, doc/statuscodes.md). */
export enum Code {
  OK = 0,
  Canceled = 1,
  Unknown = 2,
  InvalidArgument = 3,
  DeadlineExceeded = 4,
  NotFound = 5,
  AlreadyExists = 6,
  PermissionDenied = 7,
  ResourceExhausted = 8,
  FailedPrecondition = 9,
  Aborted = 10,
  OutOfRange = 11,
  Unimplemented = 12,
  Internal = 13,
  Unavailable = 14,
  DataLoss = 15,
  Unauthenticated = 16,
}

/** An entry of google.rpc.Status.details. */
export interface ErrorDetail {
  /** The message's full type name, such as "google.rpc.ErrorInfo". */
  readonly type: string;
  /** The message, in binary protobuf. */
  readonly value: Uint8Array;
}

/** A call that ended with a status other than OK. */
export class RpcError extends Error {
  readonly code: Code;
  /** Trailing metadata that came with the status. */
  readonly metadata: Headers;
  readonly details: readonly ErrorDetail[];
  constructor(
    code: Code,
    message: string,
    options: { cause?: unknown; metadata?: Headers; details?: readonly ErrorDetail[] } = {},
  ) {
    super(message, { cause: options.cause });
    this.name = "RpcError";
    this.code = code;
    this.metadata = options.metadata ?? new Headers();
    this.details = options.details ?? [];
  }
}

/** The options of one gRPC call. */
export interface CallOptions {
  /** Ends the call with Canceled. */
  signal?: AbortSignal;
  /** Milliseconds until the call ends with DeadlineExceeded. */
  timeout?: number;
  /** Metadata sent before the first message. */
  headers?: Record<string, string>;
  /** Wait while the server is unreachable, instead of failing with Unavailable. */
  waitForReady?: boolean;
  /** Receives the response's header metadata. */
  onHeaders?: (headers: Headers) => void;
}

export type UnaryCall<M extends DescMethod> = (
  request: MessageInitShape<M["input"]>,
  options?: CallOptions,
) => Promise<MessageShape<M["output"]>>;

export type ServerStreamCall<M extends DescMethod> = (
  request: MessageInitShape<M["input"]>,
  options?: CallOptions,
) => AsyncIterable<MessageShape<M["output"]>>;

/** Requests may be bytes, in protobuf's binary form. */
export type ClientStreamCall<M extends DescMethod> = (
  requests: AsyncIterable<MessageInitShape<M["input"]> | Uint8Array>,
  options?: CallOptions,
) => Promise<MessageShape<M["output"]>>;

export type BidiStreamCall<M extends DescMethod> = (
  requests: AsyncIterable<MessageInitShape<M["input"]>>,
  options?: CallOptions,
) => AsyncIterable<MessageShape<M["output"]>>;

type Call<M> = M extends DescMethod & { methodKind: "unary" }
  ? UnaryCall<M>
  : M extends DescMethod & { methodKind: "server_streaming" }
    ? ServerStreamCall<M>
    : M extends DescMethod & { methodKind: "client_streaming" }
      ? ClientStreamCall<M>
      : M extends DescMethod
        ? BidiStreamCall<M>
        : never;

/** A typed client, with one function per method of the service. */
export type Client<S extends DescService> = { [K in keyof S["method"]]: Call<S["method"][K]> };

/** The context of a call, for its handler. */
export interface HandlerContext {
  /** Aborts when the client cancels, its deadline passes, or the connection ends. */
  readonly signal: AbortSignal;
  readonly requestHeaders: Headers;
  /**
   * The raw request headers, as alternating names and values. Unlike Headers, this keeps repeated
   * fields apart.
   */
  readonly requestFields: readonly string[];
  /** Sent before the first response. */
  readonly responseHeaders: Headers;
  /** Sent after the last message. */
  readonly responseTrailers: Headers;
  /** The client's verified certificate in DER, if it presented one. */
  readonly peerCertificate?: Uint8Array;
  /** Address of the client, "host:port", or "@" on a unix socket. */
  readonly peer: string;
  /** The client's address and TLS details. */
  readonly client: Peer;
}

/** Where a server listens or a client connects. */
export type Address = { unix: string } | { host: string; port: number };

export interface TlsServerOptions {
  /** The server's certificate, in PEM. */
  cert: string;
  key: string;
  /** The CA bundle that verifies client certificates, in PEM. */
  clientCa?: string;
  /** Ask for a certificate even without `clientCa`. With `admitUnverified`, the caller verifies it. */
  asksForCertificate?: boolean;
  /** Refuse clients without a certificate. */
  requireClientCert?: boolean;
  /** TLS 1.2 cipher suites, as colon-separated OpenSSL names. */
  ciphers?: string;
  /** Key exchange groups, as colon-separated OpenSSL names. */
  curves?: string;
  /** Serve no HTTP/2. */
  http1Only?: boolean;
  /** 0x0303 is TLS 1.2, 0x0304 is TLS 1.3. */
  minVersion?: number;
  maxVersion?: number;
  /** Admit clients whose certificate fails verification, and set Peer.certificateError. */
  admitUnverified?: boolean;
}

export interface TlsClientOptions {
  ca?: string;
  cert?: string;
  key?: string;
  serverName?: string;
  /** Trust any certificate: for tests, and what upstream calls insecure-skip-tls-verify. */
  insecureSkipVerify?: boolean;
}
