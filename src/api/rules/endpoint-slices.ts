import type * as discoveryV1 from "../gen/discovery/v1.ts";
import { SERVICE_NAME_LABEL } from "./well-known.ts";

/** The "namespace/name" of a slice's Service, if it has one. */
export function serviceKeyOf({ metadata }: discoveryV1.EndpointSlice): string | undefined {
  const name = metadata.labels?.[SERVICE_NAME_LABEL];
  return name ? `${metadata.namespace}/${name}` : undefined;
}
