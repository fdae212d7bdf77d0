import type * as core from "../../../api/gen/core/v1.ts";
import type { Strategy } from "../../registry/registry.ts";

const withName = ({ labels, name = "" }: core.Namespace["metadata"]) => ({
  ...labels,
  "kubernetes.io/metadata.name": name,
});

export const namespace: Strategy<core.Namespace> = {
  prepareCreate(ns) {
    ns.status = { phase: "Active" };
    const finalizers = ns.spec?.finalizers ?? [];
    ns.spec = {
      ...ns.spec,
      finalizers: finalizers.includes("kubernetes") ? finalizers : [...finalizers, "kubernetes"],
    };
    ns.metadata.labels = withName(ns.metadata);
  },
  prepareUpdate(next, old) {
    next.spec = { ...next.spec, finalizers: old.spec?.finalizers };
    next.metadata.labels = withName(next.metadata);
  },
  // The first delete request only marks a Namespace as terminating, even if it has no finalizers.
  blocksDeletion: (ns) => !ns.metadata.deletionTimestamp || (ns.spec?.finalizers?.length ?? 0) > 0,
  markDeleted(ns) {
    delete ns.metadata.deletionGracePeriodSeconds;
    ns.status = { ...ns.status, phase: "Terminating" };
  },
  subresources: {
    finalize: {
      prepare(next: core.Namespace, old: core.Namespace) {
        next.status = old.status;
        next.metadata.labels = withName(next.metadata);
      },
    },
  },
};
