// The ResourceQuota plugin, which limits a namespace's total usage.

import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type DeviceLookup, evaluatorOf } from "../../../api/rules/quota/mod.ts";
import { forbidden } from "../../../api/status.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import { emptyTxnPart, mergeTxnParts } from "../../storage/txn-part.ts";
import type { AdmissionPluginFactory, AdmissionSource } from "../model/admission.ts";
import { charge, QuotaExceeded, type QuotaRequest } from "./charge.ts";
import { checkCoverage } from "./limited.ts";

function devicesOf(source: AdmissionSource): DeviceLookup | undefined {
  if (!source.gates.enabled("DRAExtendedResource")) return undefined;
  const all = <T>(group: string, resource: string, namespace?: string): T[] =>
    [...source.list(group, resource, namespace)] as T[];
  return {
    classes: () => all("resource.k8s.io", "deviceclasses"),
    pods: (namespace) => all("", "pods", namespace),
    claims: (namespace) => all("resource.k8s.io", "resourceclaims", namespace),
  };
}

/** Describes the write for quota evaluation. Returns undefined if it cannot increase usage. */
function quotaRequestOf(
  { operation, kind, subresource, object, old }: AdmissionRequest,
  source: AdmissionSource,
): QuotaRequest | undefined {
  const evaluator = kind.namespaced
    ? evaluatorOf({ group: kind.group, resource: kind.plural }, devicesOf(source))
    : undefined;
  if (!evaluator) return undefined;
  const mayGrow =
    operation === "create"
      ? !subresource
      : operation === "update" &&
        old &&
        evaluator.mayIncreaseUsage?.(object, old, subresource ?? "");
  return mayGrow ? { evaluator, object, old, subresource, now: Date.now() } : undefined;
}

/**
 * Usage is updated in the object's own transaction, so a failed write needs no rollback. A
 * concurrent update of the quota fails the transaction, and the write is charged again.
 */
export const resourceQuota: AdmissionPluginFactory = (
  source,
  _settings,
  { ResourceQuota: limited = [] },
) => ({
  validate(request) {
    const { kind, resource, object, attempt, context } = request;
    const { name = "", namespace = "" } = object.metadata;
    const quotas = () => [...source.list("", "resourcequotas", namespace)];
    const write =
      quotas().length + limited.length > 0 ? quotaRequestOf(request, source) : undefined;
    if (!write) return;
    if (limited.length > 0)
      checkCoverage(request, write, limited, quotas() as core.ResourceQuota[]);
    if (quotas().length === 0) return;
    const withUsage = (quota: KubeObject): KubeObject | undefined => {
      const { status } = quota as core.ResourceQuota;
      try {
        const used = charge(quota as core.ResourceQuota, write);
        return used && ({ ...quota, status: { ...status, used } } as KubeObject);
      } catch (error) {
        throw error instanceof QuotaExceeded
          ? forbidden({ group: kind.group, resource: kind.plural }, name, error.message)
          : error;
      }
    };
    attempt.addToTxn(async (attempt) => {
      if (context.dryRun) {
        quotas().forEach(withUsage);
        return emptyTxnPart;
      }
      const links = await source.updateInTxn(resource, "", "resourcequotas", quotas(), withUsage);
      for (const { settle } of links) attempt.onFinish(settle);
      return mergeTxnParts(links.map(({ txnPart }) => txnPart));
    });
  },
});
