// What a write takes outside of its object, and the parts of the server that have it.
import type { Kinds } from "../../api/gen/kinds.ts";
import type { EscalationOptions } from "../auth/escalation.ts";
import type { ServiceAccountTokens } from "../auth/service-account-tokens.ts";
import type { ApiObject } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import type { TxnPart } from "../storage/txn-part.ts";

/** What a hook took for a write. */
export interface Reservation {
  /** What the store is to check and write in the same transaction. */
  readonly along?: TxnPart;
  /**
   * Told once how the write went: whether it is stored, undefined where nobody
   * knows. Resolves when others can have what is no longer needed.
   */
  settle(stored: boolean | undefined): Promise<void>;
}

/** What has to be found outside the object before it can be written, such as a Service's address. */
export interface Hook<T = ApiObject> {
  /** May change the object; called again, with the object as it was, when others were faster. */
  create?(object: T, context: RequestContext): Promise<Reservation>;
  update?(next: T, old: T, context: RequestContext): Promise<Reservation>;
  /** The object is about to go from the store. */
  delete?(object: T): Promise<Reservation>;
}

/** What the server has that kinds need. */
export interface Parts {
  /** Addresses and ports of Services. */
  readonly services: Hook<Kinds["v1/Service"]>;
  readonly tokens: ServiceAccountTokens;
  readonly rights: EscalationOptions;
  /** How long objects of a kind that `expires` are kept; 0 is forever. */
  readonly eventSeconds: number;
  /** A watch without a timeout lasts between this and twice as long. */
  readonly minWatchSeconds: number;
  definitionOf(name: string): Kinds["apiextensions.k8s.io/v1/CustomResourceDefinition"] | undefined;
  /** Of a namespace; undefined where there is none. */
  labelsOf(namespace: string): Readonly<Record<string, string>> | undefined;
}
