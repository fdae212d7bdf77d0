import type { Exchange } from "../model/exchange.ts";
import type { Peer } from "../model/peer.ts";
import type { BoundMethod } from "../model/service.ts";
import type { StreamListener } from "../model/stream.ts";
import type { WebOptions } from "./base.ts";
import { ConnectStreamCall, ConnectUnaryCall } from "./connect.ts";
import { GrpcWebCall } from "./grpc-web.ts";

/** The protocols by content type. */
const protocols = [
  { matches: /^application\/grpc-web(-text)?(\+proto)?$/, unaryOnly: undefined, Call: GrpcWebCall },
  { matches: /^application\/connect\+(proto|json)$/, unaryOnly: false, Call: ConnectStreamCall },
  {
    matches: /^application\/(proto|json)(; *charset=utf-8)?$/i,
    unaryOnly: true,
    Call: ConnectUnaryCall,
  },
] as const;

export const isWebContentType = (contentType: string): boolean =>
  protocols.some(({ matches }) => matches.test(contentType));

/**
 * Serves a gRPC-Web or Connect call. Returns undefined if the content type does not suit the
 * method's kind.
 */
export function serveWeb(
  exchange: Exchange,
  fields: readonly string[],
  end: boolean,
  bound: BoundMethod,
  contentType: string,
  peer: Peer,
  options: WebOptions,
): StreamListener | undefined {
  const unary = bound.method.methodKind === "unary";
  const protocol = protocols.find(
    ({ matches, unaryOnly }) =>
      matches.test(contentType) && (unaryOnly === undefined || unaryOnly === unary),
  );
  if (!protocol) return undefined;
  const call = new protocol.Call(exchange, fields, bound, peer, options);
  call.start(call.timeout, end);
  return call;
}
