import type { KubeObject } from "../../../api/object.ts";
import type { Kind } from "../model/kind.ts";

/** The props of an object's tabs. */
export interface TabProps<T = KubeObject> {
  kind: Kind;
  object: T;
}
