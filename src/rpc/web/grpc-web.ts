// gRPC-Web (grpc/grpc, doc/PROTOCOL-WEB.md): gRPC whose trailers are a last
// frame of the body, as a browser can't read HTTP trailers.

import { Buffer } from "../../platform/buffer.ts";
import { decompress, listsGzip, unsupportedEncoding } from "../grpc/compression.ts";
import { Deframer, prefix } from "../grpc/framing.ts";
import { parseTimeout, statusFields } from "../grpc/protocol.ts";
import { binaryCodec } from "../model/call.ts";
import type { Exchange } from "../model/exchange.ts";
import { fieldValue } from "../model/fields.ts";
import { appendHeaders } from "../model/metadata.ts";
import type { Peer } from "../model/peer.ts";
import type { RawMessage } from "../model/raw.ts";
import type { BoundMethod } from "../model/service.ts";
import { Code, RpcError } from "../model/types.ts";
import { WebCall, type WebOptions } from "./base.ts";

const TRAILERS = 0x80;

export class GrpcWebCall extends WebCall {
  readonly #contentType: string;
  /** Whether the call uses grpc-web-text, whose request and response bodies are base64. */
  readonly #isBase64: boolean;
  readonly #deframer: Deframer;
  /** An incomplete base64 group, carried over to the next chunk. */
  #base64Remainder = "";
  #sentHead = false;
  readonly #acceptsGzip: boolean;

  constructor(
    exchange: Exchange,
    fields: readonly string[],
    bound: BoundMethod,
    peer: Peer,
    options: WebOptions,
  ) {
    super(exchange, fields, bound, binaryCodec, peer, options);
    this.#contentType = fieldValue(fields, "content-type")!;
    this.#isBase64 = this.#contentType.startsWith("application/grpc-web-text");
    this.#acceptsGzip =
      options.compressFrom < Number.POSITIVE_INFINITY &&
      listsGzip(fieldValue(fields, "grpc-accept-encoding"));
    const encoding = fieldValue(fields, "grpc-encoding");
    this.headerError = unsupportedEncoding(encoding);
    const frame = (flags: number, data: Uint8Array, cost: number) =>
      this.call.message(
        flags & 1 ? decompress(data, encoding, options.maxReceiveSize) : data,
        this.#isBase64 ? 0 : cost,
      );
    this.#deframer = new Deframer(options.maxReceiveSize, { frame });
    const timeout = fieldValue(fields, "grpc-timeout");
    this.timeout = timeout === undefined ? undefined : parseTimeout(timeout);
  }

  readonly timeout: number | undefined;

  protected body(chunk: Uint8Array): void {
    if (!this.#isBase64) {
      const buffered = this.#deframer.push(chunk);
      if (buffered > 0) this.exchange.consume(buffered);
      return;
    }
    this.exchange.consume(chunk.length);
    const text = this.#base64Remainder + Buffer.from(chunk).toString("latin1");
    const alignedLength = text.length - (text.length % 4);
    this.#base64Remainder = text.slice(alignedLength);
    // The client may pad each flush separately.
    for (const part of text.slice(0, alignedLength).match(/[^=]*={0,2}/g) ?? []) {
      if (part) this.#deframer.push(new Uint8Array(Buffer.from(part, "base64")));
    }
  }

  protected bodyEnd(): void {
    if (this.#deframer.hasPartialMessage || this.#base64Remainder)
      this.call.finish(new RpcError(Code.Internal, "the request ended within a message"));
    else this.call.requestsEnd();
  }

  send(message: RawMessage): boolean {
    this.#sendHeadersOnce();
    const { flags, data } = this.frameOf(message, this.#acceptsGzip);
    return this.#frame(flags, data, false);
  }

  beginMessage(length: number): Exchange | undefined {
    if (this.#isBase64) return undefined;
    this.#sendHeadersOnce();
    this.exchange.sendData(prefix(length, 0));
    return this.exchange;
  }

  finish(error: RpcError | undefined): void {
    this.#sendHeadersOnce();
    const fields = error ? statusFields(error) : ["grpc-status", "0"];
    if (error) appendHeaders(fields, error.metadata);
    if (this.call.responseTrailersIfSet) appendHeaders(fields, this.call.responseTrailersIfSet);
    let text = "";
    for (let i = 0; i < fields.length; i += 2) text += `${fields[i]}: ${fields[i + 1]}\r\n`;
    this.#frame(TRAILERS, new TextEncoder().encode(text), true);
  }

  #sendHeadersOnce(): void {
    if (this.#sentHead) return;
    this.#sentHead = true;
    const fields = this.headFields(this.#contentType);
    if (this.#acceptsGzip) fields.push("grpc-encoding", "gzip");
    if (this.call.responseHeadersIfSet) appendHeaders(fields, this.call.responseHeadersIfSet);
    this.exchange.sendHeaders(fields);
  }

  #frame(flags: number, data: Uint8Array, end: boolean): boolean {
    const head = prefix(data.length, flags);
    if (!this.#isBase64) return this.exchange.sendData(data, end, head);
    return this.exchange.sendData(
      new TextEncoder().encode(Buffer.concat([head, data]).toString("base64")),
      end,
    );
  }
}
