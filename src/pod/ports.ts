// The ports of probes and lifecycle hooks.
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";

/** Returns the number of a port, or undefined for a name that the container does not declare. */
export function findPort(port: number | string, container: coreV1.Container): number | undefined {
  const number = Number(port);
  if (Number.isInteger(number) && number > 0 && number < 65_536) return number;
  return container.ports?.find(({ name }) => name === port)?.containerPort;
}

/**
 * Why a probe cannot run, if its port is a name that the container does not declare. Such a probe
 * neither succeeds nor fails. The port of a gRPC probe is always a number.
 */
export function probePortError(
  { httpGet, tcpSocket }: coreV1.Probe,
  container: coreV1.Container,
  gates: FeatureGates,
): string | undefined {
  const port = (httpGet ?? tcpSocket)?.port;
  if (port === undefined || findPort(port, container) !== undefined) return undefined;
  return gates.has("ProbePortNotFound")
    ? `port ${JSON.stringify(port)} not found`
    : `strconv.Atoi: parsing ${JSON.stringify(port)}: invalid syntax`;
}
