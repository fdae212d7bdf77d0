import { deepEqual } from "../../../api/equal.ts";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import type { Strategy } from "../../registry/registry.ts";

/** Drops deprecatedTopology, which only API versions before v1 could write. */
function dropTopology({ endpoints }: discovery.EndpointSlice): void {
  for (const endpoint of endpoints ?? [])
    if (endpoint.deprecatedTopology) delete endpoint.deprecatedTopology;
}

export const endpointSlice: Strategy<discovery.EndpointSlice> = {
  prepareCreate: dropTopology,
  prepareUpdate(next, old) {
    if (
      next.endpoints?.some((e) => e.deprecatedTopology) &&
      !deepEqual(next.endpoints, old.endpoints)
    )
      dropTopology(next);
  },
};
