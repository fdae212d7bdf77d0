import type * as certificates from "../../../api/gen/certificates/v1.ts";
import { timestamp } from "../../../api/rules/time.ts";
import type { Strategy } from "../../registry/registry.ts";
import { readWholeObject } from "../../subresources/subresource.ts";

type Request = certificates.CertificateSigningRequest;

/** Fills in missing lastUpdateTime and lastTransitionTime values. */
function withTimestamps(
  conditions: certificates.CertificateSigningRequestCondition[] | undefined,
  old: Request,
) {
  const now = timestamp(Date.now());
  return conditions?.map((condition) => {
    const before = old.status?.conditions?.find(
      (c) => c.type === condition.type && c.status === condition.status,
    );
    return {
      ...condition,
      lastUpdateTime: condition.lastUpdateTime ?? now,
      lastTransitionTime: condition.lastTransitionTime ?? before?.lastTransitionTime ?? now,
    };
  });
}

export const certificateSigningRequest: Strategy<certificates.CertificateSigningRequest> = {
  /** The server sets the requester's identity. */
  prepareCreate({ spec }, { user }) {
    if (!spec) return;
    spec.username = user.name;
    spec.uid = user.uid;
    spec.groups = [...user.groups];
    spec.extra =
      user.extra &&
      Object.fromEntries(Object.entries(user.extra).map(([key, values]) => [key, [...values]]));
  },
  prepareUpdate(next, old) {
    next.spec = old.spec;
  },
  /** Only /approval may change the Approved and Denied conditions. */
  prepareStatus(next, old) {
    const decided = old.status?.conditions?.find(
      ({ type }) => type === "Approved" || type === "Denied",
    );
    // If the update duplicates the Approved or Denied condition, leave the duplicates unchanged so
    // that validation rejects them.
    const isSingle =
      next.status?.conditions?.filter(({ type }) => type === decided?.type).length === 1;
    const conditions = next.status?.conditions?.map((c) =>
      isSingle && c.type === decided?.type ? decided : c,
    );
    next.status = { ...next.status, conditions: withTimestamps(conditions, old) };
  },
  subresources: {
    approval: {
      read: readWholeObject,
      prepare(next: Request, old: Request) {
        next.spec = old.spec;
        next.status = { ...old.status, conditions: withTimestamps(next.status?.conditions, old) };
      },
    },
  },
};
