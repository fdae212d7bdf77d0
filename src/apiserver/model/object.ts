// The object types of the generic verbs.
import type { KubeObject } from "../../api/object.ts";
import type { RequestContext } from "./request.ts";

/** An object of any kind. */
export interface ApiObject extends KubeObject {
  spec?: unknown;
  status?: unknown;
}

/** A mutable object that the writer owns. */
export type MutableObject = ApiObject;
/** A stored object: frozen. */
export type Stored = Readonly<ApiObject>;

/**
 * The argument of a strategy's `authorizeWrite` check, which describes a write that is about to be
 * stored.
 */
export interface GuardedWrite<T = ApiObject> {
  readonly object: T;
  /** The stored object. It is absent on create. */
  readonly old?: T;
  /** The object name from the request URL. Absent for a POST. */
  readonly name?: string;
  readonly context: RequestContext;
}
