// Calico carries a route's kernel priority between nodes in LOCAL_PREF. The lowest priority wins in
// the kernel and the highest LOCAL_PREF in BGP, so one is the complement of the other.
import { type Attributes, Origin } from "./attributes.ts";

const MAX_LOCAL_PREF = 2 ** 31 - 1;
/** Lower values, such as BGP's default of 100, come from routers that mean no priority by them. */
const MIN_CALICO_LOCAL_PREF = 2 ** 30;

export const localPrefOf = (priority: number): number => MAX_LOCAL_PREF - priority;

/** Returns a learned route's kernel priority. */
export function priorityOf({ priority, localPref = 0 }: Attributes, normal: number): number {
  if (priority !== undefined) return priority;
  const isPriority = localPref >= MIN_CALICO_LOCAL_PREF && localPref < MAX_LOCAL_PREF;
  return isPriority ? MAX_LOCAL_PREF - localPref : normal;
}

/** The attributes of a route that this node originates. */
export const ownAttributes = (priority: number): Attributes => ({
  origin: Origin.igp,
  asPath: [],
  nextHop: new Uint8Array(0),
  localPref: localPrefOf(priority),
});
