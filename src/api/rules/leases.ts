// What a Lease says about the component that holds it.
import type * as coordination from "../gen/coordination/v1.ts";

export interface Health {
  /** Undefined if it is unknown. */
  healthy: boolean | undefined;
  /** Why it is not healthy, or why that is unknown. */
  message: string;
}

/**
 * The whole seconds since the last renewal. The API server's record of that write comes first,
 * because the holder's clock may differ.
 * @param now in milliseconds since the epoch
 */
export function secondsSinceRenewal({ metadata, spec }: coordination.Lease, now: number): number {
  const written = metadata.managedFields?.find(({ fieldsV1 }) =>
    JSON.stringify(fieldsV1 ?? {}).includes('"f:renewTime"'),
  );
  const time = written?.time ?? spec?.renewTime ?? metadata.creationTimestamp;
  return Math.floor((now - Date.parse(time ?? "")) / 1000);
}

/** A component may also run without a Lease, as with --leader-elect=false. */
export function holderHealth(lease: coordination.Lease | undefined, now: number): Health {
  if (!lease) return { healthy: undefined, message: "it holds no Lease" };
  const { holderIdentity, leaseDurationSeconds = 0 } = lease.spec ?? {};
  if (!holderIdentity)
    return { healthy: false, message: "it has released its Lease, and no replica has taken over" };
  const age = secondsSinceRenewal(lease, now);
  return age <= leaseDurationSeconds
    ? { healthy: true, message: "" }
    : { healthy: false, message: `it has not renewed its Lease for ${age} s` };
}
