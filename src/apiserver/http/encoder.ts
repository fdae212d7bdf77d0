import type { Kind } from "../../api/kinds/model/kind.ts";
import type { KubeObject } from "../../api/object.ts";

/** Encodes objects of the API into one format. */
export interface Encoder {
  /** Any object that names its kind. */
  object(object: object): Uint8Array;
  /** Encodes an item for `list` or `event`. The entry caches the result. */
  item(info: Kind, object: KubeObject): Uint8Array;
  /** One object from its item. */
  single(info: Kind, item: Uint8Array): Uint8Array;
  /** Joins encoded items into a list. Absent if the format has to encode the list as a whole. */
  list?(info: Kind, metadata: object, items: Uint8Array[]): Uint8Array[];
  /** One event of a watch around an encoded object. */
  event(type: string, object: Uint8Array): Uint8Array[];
}
