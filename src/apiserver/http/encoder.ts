import type { Kind } from "../../api/kinds/model/kind.ts";
import type { KubeObject } from "../../api/object.ts";

/** Encodes objects of the API into one format. */
export interface Encoder {
  /** Encodes any object that has a kind and an apiVersion. */
  object(object: object): Uint8Array;
  /** Encodes an item for `list` or `event`. The entry caches the result. */
  item(info: Kind, object: KubeObject): Uint8Array;
  /** Turns an encoded item into a top-level object. */
  wrapItem(info: Kind, item: Uint8Array): Uint8Array;
  /** Joins encoded items into a list. Absent if the format has to encode the list as a whole. */
  list?(info: Kind, metadata: object, items: Uint8Array[]): Uint8Array[];
  /** Wraps an encoded object in a watch event. */
  event(type: string, object: Uint8Array): Uint8Array[];
}
