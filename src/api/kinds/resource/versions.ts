// What the kinds of dynamic resource allocation have in common in each API version.
import type * as v1beta1 from "../../gen/resource/v1beta1.ts";
import type { Rules } from "../model/kind.ts";

export const sinceV1 = {
  earlyGate: "DynamicResourceAllocation",
  storageVersion: "v1beta2",
  storageVersionUntil: "1.35",
} as const satisfies Rules<never>;

export const inV1beta1 = {
  gate: "DynamicResourceAllocation",
  beta: { deprecatedSince: "1.35" },
  returnDeletedObject: true,
} as const satisfies Rules<never>;

/** The requests and subrequests that name a class, and so get defaults. */
export const requestsInV1beta1 = (claim: v1beta1.DeviceClaim | undefined) =>
  (claim?.requests ?? []).flatMap((request) => [
    ...(request.deviceClassName ? [request] : []),
    ...(request.firstAvailable ?? []),
  ]);
