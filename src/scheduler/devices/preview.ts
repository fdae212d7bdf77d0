// Simulates the claims that a pod's templates would generate, for explaining a pod.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { resourceClaimTemplates } from "../../client/resources.ts";
import type { Lister } from "../../client/store.ts";
import type { ApiTransport } from "../../client/transport.ts";

type Claim = resource.ResourceClaim;

/**
 * Returns the pod and the lister as if its claims had been generated. Missing templates are
 * skipped.
 */
export async function withGeneratedClaims(
  pod: core.Pod,
  claims: Lister<Claim>,
  api: ApiTransport,
): Promise<{ pod: core.Pod; claims: Lister<Claim> }> {
  const { namespace, name, uid = "" } = pod.metadata;
  // The claims of a finished pod are deleted, though its status still names them.
  const existing = isTerminal(pod) ? [] : (pod.status?.resourceClaimStatuses ?? []);
  const known = new Set(existing.map((s) => s.name));
  const generated = new Map<string, Claim>();
  const statuses: core.PodResourceClaimStatus[] = [];
  for (const { name: podClaimName, resourceClaimTemplateName: template } of pod.spec
    .resourceClaims ?? []) {
    if (!template || known.has(podClaimName)) continue;
    const found = await api
      .get<resource.ResourceClaimTemplate>({ ...resourceClaimTemplates, namespace, name: template })
      .catch(ignoreNotFound);
    if (!found) continue;
    const claim = `${name}-${podClaimName}`;
    const ownerReferences = [{ apiVersion: "v1", kind: "Pod", name: name!, uid, controller: true }];
    generated.set(`${namespace}/${claim}`, {
      metadata: { namespace, name: claim, uid: `${uid} ${podClaimName}`, ownerReferences },
      spec: found.spec.spec,
    });
    statuses.push({ name: podClaimName, resourceClaimName: claim });
  }
  if (generated.size === 0) return { pod, claims };
  const resourceClaimStatuses = [...existing, ...statuses];
  return {
    pod: { ...pod, status: { ...pod.status, resourceClaimStatuses } },
    claims: {
      get: (key) => generated.get(key) ?? claims.get(key),
      list: (of) => [...claims.list(of), ...generated.values()],
      byIndex: (index, value) => claims.byIndex(index, value),
      size: claims.size + generated.size,
    },
  };
}
