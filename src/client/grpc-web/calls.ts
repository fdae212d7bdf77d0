// Makes gRPC-Web calls (grpc/grpc, doc/PROTOCOL-WEB.md), and reports their errors as REST does.
import { entityTooLarge, isNotFound, type Status, StatusError } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { requestError } from "../../platform/http/request-error.ts";
import { streamChunks } from "../../platform/stream-chunks.ts";
import { Deframer, prefix } from "../../rpc/grpc/framing.ts";
import { errorOfTrailers } from "../../rpc/grpc/protocol.ts";
import { Code } from "../../rpc/model/types.ts";
import type { SendRequest } from "../model/requests.ts";
import { messageOf } from "../model/requests.ts";
import { MessageSplitter } from "./message-splitter.ts";
import { type Method, status } from "./messages.ts";

const GRPC_WEB = "application/grpc-web";
const PATH_PREFIX = "/kubun.cluster.v1.";
const STATUS_TYPE = "k8s.io.apimachinery.pkg.apis.meta.v1.Status";
const TRAILERS_FLAG = 0x80;
const MAX_MESSAGE_BYTES = 2 ** 30;
/** Keeps the buffer of a MessageSplitter small, however much arrives at once. */
const PART_BYTES = 64 * 1024;

export const statusErrorFrom = (decoded: Status): StatusError =>
  new StatusError({
    kind: "Status",
    apiVersion: "v1",
    ...decoded,
    message: decoded.message && messageOf(decoded.message),
  });

/** Splits the body of a response into its messages and its trailers. */
class ResponseReader<Message> {
  readonly #headers: Headers;
  readonly #deframer: Deframer;
  readonly #messages: Message[] = [];
  #trailers: string[] | undefined;

  constructor({ response }: Method<Message>, headers: Headers) {
    this.#headers = headers;
    this.#deframer = new Deframer(MAX_MESSAGE_BYTES, {
      frame: (flags, data) => {
        if (flags & TRAILERS_FLAG) this.#trailers = fieldsOf(Buffer.from(data).toString());
        else this.#messages.push(response.decode(data));
      },
    });
  }

  /** Returns the messages that end in this chunk. */
  push(chunk: Uint8Array): Message[] {
    this.#deframer.push(chunk);
    return this.#messages.splice(0);
  }

  /** Throws unless the call has succeeded. */
  end(): void {
    // A response without a body can have its status in the headers.
    const fields = this.#trailers ?? [...this.#headers].flat();
    if (!fields.includes("grpc-status")) throw new Error("the response ended before its status");
    const error = errorOfTrailers(fields, "200", () => this.#headers);
    if (!error) return;
    const detail = error.details.find(({ type }) => type === STATUS_TYPE);
    if (detail) throw statusErrorFrom(status.decode(detail.value));
    throw error.code === Code.ResourceExhausted ? entityTooLarge(error.message) : error;
  }
}

/** Alternating names and values. */
const fieldsOf = (trailers: string): string[] =>
  trailers.split("\r\n").flatMap((line) => /^([^:]+): *(.*)/.exec(line)?.slice(1) ?? []);

export class GrpcWebCalls {
  readonly #server: string;
  readonly #send: SendRequest;

  /** @param server the server's URL, for error messages */
  constructor(server: string, send: SendRequest) {
    this.#server = server;
    this.#send = send;
  }

  async unary<T>(method: Method<T>, request: object, signal: AbortSignal): Promise<T> {
    try {
      const response = await this.#post(method, request, signal, false);
      const reader = new ResponseReader(method, response.headers);
      const [message] = reader.push(new Uint8Array(await response.arrayBuffer()));
      reader.end();
      if (!message) throw new Error("the response has no message");
      return message;
    } catch (error) {
      throw this.#described(method, error);
    }
  }

  /**
   * Like `unary`, but yields the response in parts as it arrives. Each has some of its fields, none
   * of which may be of the type bytes.
   */
  async *unaryInParts<T>(
    method: Method<T>,
    request: object,
    signal: AbortSignal,
  ): AsyncGenerator<T> {
    try {
      const response = await this.#post(method, request, signal, false);
      const splitter = new MessageSplitter();
      for await (const chunk of streamChunks(response.body))
        for (let at = 0; at < chunk.length; at += PART_BYTES)
          yield method.response.decode(splitter.push(chunk.subarray(at, at + PART_BYTES)));
      const reader = new ResponseReader(method, response.headers);
      reader.push(splitter.otherFrames);
      reader.end();
      if (!splitter.isComplete) throw new Error("the response has no message");
    } catch (error) {
      throw this.#described(method, error);
    }
  }

  /** Yields the messages that arrive together. It ends without an error when the signal aborts. */
  async *stream<T>(method: Method<T>, request: object, signal: AbortSignal): AsyncGenerator<T[]> {
    try {
      const response = await this.#post(method, request, signal, true);
      const reader = new ResponseReader(method, response.headers);
      for await (const chunk of streamChunks(response.body)) yield reader.push(chunk);
      reader.end();
    } catch (error) {
      if (!signal.aborted) throw this.#described(method, error);
    }
  }

  async #post(
    method: Method<unknown>,
    request: object,
    signal: AbortSignal,
    isStream: boolean,
  ): Promise<Response> {
    const message = method.request.encode(request);
    const body = Buffer.concat([prefix(message.length), message]);
    const path = PATH_PREFIX + method.name;
    try {
      const response = await this.#send({
        method: "POST",
        path,
        contentType: `${GRPC_WEB}+proto`,
        body,
        signal,
        isStream,
      });
      if (response.headers.get("content-type")?.startsWith(GRPC_WEB)) return response;
      // Many web servers respond to every path with their index page.
      await response.body?.cancel();
    } catch (error) {
      // A program must not conclude from this 404 that an object does not exist.
      if (!isNotFound(error)) throw error;
    }
    throw new Error(
      `the server does not have this gRPC-Web method: it must be a current kubun API server, or forward ${PATH_PREFIX}* to one`,
    );
  }

  #described({ name }: Method<unknown>, error: unknown): unknown {
    if (error instanceof StatusError) return error;
    // The message of Node's own error is only "fetch failed".
    const { message, cause } = Object(error) as Partial<Error>;
    const reason = message === "fetch failed" && cause ? cause : error;
    return requestError("POST", this.#server + PATH_PREFIX + name, reason);
  }
}
