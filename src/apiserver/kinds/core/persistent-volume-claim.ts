import { dropDisabled } from "../../../api/features/fields.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { kindNamed } from "../../../api/kinds/mod.ts";
import type { Strategy } from "../../registry/registry.ts";

/** The kinds that dataSource supports. */
const sources = new Set(["/PersistentVolumeClaim", "snapshot.storage.k8s.io/VolumeSnapshot"]);

/** Keeps dataSource and dataSourceRef equal, and drops an unsupported dataSource (KEP-1495). */
function normalizeDataSources(
  claim: core.PersistentVolumeClaim,
  gates: FeatureGates,
  old?: core.PersistentVolumeClaim,
): void {
  // Drop feature-gated fields first, so that a disabled dataSourceRef does not affect dataSource.
  dropDisabled(kindNamed("v1/PersistentVolumeClaim").schema, gates, claim, old);
  const { spec } = claim;
  const { dataSource, dataSourceRef } = spec ?? {};
  if (!spec || (!dataSource && !dataSourceRef)) return;
  if (!dataSourceRef) {
    if (!old?.spec.dataSource && !sources.has(`${dataSource!.apiGroup ?? ""}/${dataSource!.kind}`))
      delete spec.dataSource;
    else spec.dataSourceRef = { ...dataSource! };
  } else if (!dataSource && !dataSourceRef.namespace) {
    const { namespace: _, ...rest } = dataSourceRef;
    spec.dataSource = rest;
  }
}

export const persistentVolumeClaim: Strategy<core.PersistentVolumeClaim> = {
  prepareCreate(claim, _context, gates) {
    claim.status = { phase: "Pending" };
    normalizeDataSources(claim, gates);
  },
  prepareUpdate: (next, old, _context, gates) => normalizeDataSources(next, gates, old),
};
