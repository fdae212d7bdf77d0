// The scheduler's writes to ResourceClaims.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { isConflict, isNotFound } from "../../api/status.ts";
import { pods, resourceClaims } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import type { ExtendedClaim } from "./extended.ts";

type Claim = resource.ResourceClaim;

/** Prevents the deletion of a ResourceClaim while it is allocated. */
const FINALIZER = "resource.kubernetes.io/delete-protection";
/** The maximum number of attempts on conflicts. */
const ATTEMPTS = 5;

const targetOf = ({ metadata: { namespace, name } }: Claim): Target & { name: string } => ({
  ...resourceClaims,
  namespace,
  name: name!,
});

export const isReservedFor = ({ status }: Claim, { metadata }: core.Pod): boolean =>
  !!status?.reservedFor?.some((r) => r.uid === metadata.uid);

/**
 * Adds the pod to `reservedFor`, stores a new `allocation`, and returns the updated claim. Throws
 * if the claim was allocated, deallocated or deleted concurrently.
 */
export async function reserveClaim(
  api: ApiTransport,
  claim: Claim,
  pod: core.Pod,
  allocation: resource.AllocationResult | undefined,
): Promise<Claim> {
  const consumer = { resource: "pods", name: pod.metadata.name!, uid: pod.metadata.uid! };
  const name = `${claim.metadata.namespace}/${claim.metadata.name}`;
  for (let attempt = 1; ; attempt++) {
    try {
      if (claim.metadata.deletionTimestamp)
        throw new Error(`claim ${name} got deleted in the meantime`);
      if (allocation && claim.status?.allocation)
        throw new Error(`claim ${name} got allocated elsewhere in the meantime`);
      if (!allocation && !claim.status?.allocation)
        throw new Error(`claim ${name} lost its devices in the meantime`);
      const { finalizers = [] } = claim.metadata;
      if (allocation && !finalizers.includes(FINALIZER))
        claim = await api.update<Claim>(targetOf(claim), {
          ...claim,
          metadata: { ...claim.metadata, finalizers: [...finalizers, FINALIZER] },
        });
      const reservedFor = [...(claim.status?.reservedFor ?? []), consumer];
      const status = { ...claim.status, ...(allocation ? { allocation } : {}), reservedFor };
      return await api.update<Claim>(
        { ...targetOf(claim), subresource: "status" },
        { ...claim, status },
      );
    } catch (error) {
      if (!isConflict(error) || attempt >= ATTEMPTS) throw error;
      claim = await api.get<Claim>(targetOf(claim));
    }
  }
}

/** Removes the pod from `reservedFor`. The claim stays allocated. */
export function unreserveClaim(api: ApiTransport, claim: Claim, pod: core.Pod): Promise<Claim> {
  const reservedFor = [{ $patch: "delete", uid: pod.metadata.uid }];
  return api.patch<Claim>({ ...targetOf(claim), subresource: "status" }, "strategic", {
    metadata: { uid: claim.metadata.uid },
    status: { reservedFor },
  });
}

/** Clears the allocation of an unused claim, so that it can be allocated again. */
export const deallocate = (api: ApiTransport, claim: Claim): Promise<Claim> =>
  api.update<Claim>({ ...targetOf(claim), subresource: "status" }, { ...claim, status: {} });

/** Creates the claim for a pod's extended resources, not yet allocated. */
export function createExtendedClaim(api: ApiTransport, { claim }: ExtendedClaim): Promise<Claim> {
  const { name: _, uid: __, ...metadata } = claim.metadata;
  return api.create<Claim>(
    { ...resourceClaims, namespace: metadata.namespace },
    { ...claim, metadata },
  );
}

/** Records which requests of the claim each container gets. The kubelet reads this. */
export async function patchExtendedClaimStatus(
  api: ApiTransport,
  pod: core.Pod,
  claim: Claim,
  { mappings }: ExtendedClaim,
): Promise<void> {
  const { namespace, name = "", uid } = pod.metadata;
  const extendedResourceClaimStatus = {
    resourceClaimName: claim.metadata.name,
    requestMappings: mappings,
  };
  await api.patch({ ...pods, namespace, name, subresource: "status" }, "strategic", {
    metadata: { uid },
    status: { extendedResourceClaimStatus },
  });
}

/**
 * Removes the finalizer from a claim that a failed scheduling attempt created, and deletes the
 * claim, which frees its devices.
 */
export async function deleteExtendedClaim(api: ApiTransport, claim: Claim): Promise<void> {
  try {
    await api.patch(targetOf(claim), "strategic", {
      metadata: { uid: claim.metadata.uid, "$deleteFromPrimitiveList/finalizers": [FINALIZER] },
    });
    await api.delete(targetOf(claim));
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}
