import { sum } from "../../platform/sum.ts";
import type * as discoveryV1 from "../gen/discovery/v1.ts";
import { SERVICE_NAME_LABEL } from "./well-known.ts";

/** The "namespace/name" of a slice's Service, if it has one. */
export function serviceKeyOf({ metadata }: discoveryV1.EndpointSlice): string | undefined {
  const name = metadata.labels?.[SERVICE_NAME_LABEL];
  return name ? `${metadata.namespace}/${name}` : undefined;
}

/** A port of a slice to which a client can connect. */
export interface UsablePort {
  /** Empty for the only port of a Service. */
  name: string;
  /** "TCP", "UDP" or "SCTP". */
  protocol: string;
  port: number;
}

const isPortNumber = (port: number): boolean => port >= 1 && port <= 65_535;

/**
 * Each consumer has an entry for every combination of an address and a port, and one object of
 * under a megabyte can have billions.
 */
export const MAX_ADDRESS_PORTS = 100_000;

const isTooLarge = ({ endpoints, ports }: discoveryV1.EndpointSlice): boolean =>
  sum((endpoints ?? []).map(({ addresses }) => addresses?.length ?? 0)) * (ports?.length ?? 0) >
  MAX_ADDRESS_PORTS;

/**
 * The ports that have a valid number. As upstream, the API accepts any 32-bit integer, which nft and
 * sockets refuse, so no consumer reads `ports` itself.
 */
export const usablePorts = (slice: discoveryV1.EndpointSlice): UsablePort[] =>
  (isTooLarge(slice) ? [] : (slice.ports ?? [])).flatMap(
    ({ name = "", protocol = "TCP", port = 0 }) =>
      isPortNumber(port) ? [{ name, protocol, port }] : [],
  );

/** The number of the usable port with this name. */
export const usablePort = (slice: discoveryV1.EndpointSlice, name = ""): number | undefined =>
  usablePorts(slice).find((each) => each.name === name)?.port;

/** Says why `usablePorts` leaves out a port, if it does. */
export function explainUnusablePorts(slice: discoveryV1.EndpointSlice): string | undefined {
  if (isTooLarge(slice))
    return `Ignoring the ports of the EndpointSlice ${slice.metadata.name}: it has more than ${MAX_ADDRESS_PORTS} combinations of an address and a port`;
  const port = slice.ports?.find(({ port }) => port !== undefined && !isPortNumber(port))?.port;
  return port === undefined
    ? undefined
    : `Ignoring port ${port} of the EndpointSlice ${slice.metadata.name}: a port must be between 1 and 65535`;
}
