// The endpoints of Services.
import type * as discovery from "../../../api/gen/discovery/v1.ts";

export const INGRESSES = "ingresses.networking.k8s.io";
export const ENDPOINT_SLICES = "endpointslices.discovery.k8s.io";
/** The label of an EndpointSlice that names its Service. */
export const SERVICE_NAME_LABEL = "kubernetes.io/service-name";

export const readyEndpoints = ({ endpoints }: discovery.EndpointSlice): discovery.Endpoint[] =>
  (endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);
