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

/** A write that is about to be stored, as a guard sees it. */
export interface GuardedWrite<T = ApiObject> {
  readonly object: T;
  /** The stored object. It is absent on create. */
  readonly old?: T;
  /** The path's name; absent for a POST. */
  readonly name?: string;
  readonly context: RequestContext;
}
