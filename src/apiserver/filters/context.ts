// The part of Hono's interface that works in this app. The listener's requests are not Fetch API
// Requests, so the types leave out all that reads or answers one.
import type { Next } from "hono";
import type { Incoming } from "../http/incoming.ts";

export interface FilterContext {
  /** The request. Everything that a filter passes on about it goes into `env.state`. */
  readonly env: Incoming;
  /** The response, once `next` has resolved. Change it with {@link replaceResponse}. */
  readonly res: Response;
}

/** A Hono middleware. It calls `next`, returns a response, or throws a StatusError. */
export type Filter = (c: FilterContext, next: Next) => Promise<Response | void>;

type WritableContext = { res: Response | undefined };

/**
 * Prepares for another response. Hono would otherwise merge the two into a plain Response, which
 * loses a Reply's payload.
 */
export function clearResponse(c: WritableContext): void {
  c.res = undefined;
}

export function replaceResponse(c: WritableContext, response: Response): void {
  clearResponse(c);
  c.res = response;
}
