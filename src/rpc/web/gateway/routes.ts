import type { Peer } from "../../model/peer.ts";

/**
 * The routes of a JSON gateway. Other programs implement this for `RpcOptions.gateway`, so its
 * member names are public.
 */
export interface Gateway {
  /** Whether the gateway handles a path. Called for every request that is not native gRPC. */
  owns(path: string): boolean;
  /**
   * Maps a path without its query to "/package.Service/Method", or to undefined if it is unknown.
   */
  route(path: string): string | undefined;
  /** Returns the reason if this client may not use the gateway at all. */
  refusal?(peer: Peer): string | undefined;
}
