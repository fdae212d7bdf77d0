import type { Peer } from "../../model/peer.ts";

/** The routes of a JSON gateway. */
export interface Gateway {
  /** Whether the gateway handles a path. Called for every request that is not native gRPC. */
  handlesPath(path: string): boolean;
  /** Maps a path without its query to "/package.Service/Method", or to undefined if it is unknown. */
  route(path: string): string | undefined;
  /** Returns the reason if this client may not use the gateway at all. */
  denyReason?(peer: Peer): string | undefined;
}
