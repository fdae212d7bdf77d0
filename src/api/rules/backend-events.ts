// The Events with which the Ingress proxy reports on its backends, and which the console reads.

export const BACKEND_UNREACHABLE = "BackendUnreachable";
export const BACKEND_REACHABLE = "BackendReachable";
/** Repeats the message of a warning about an Ingress or route that no longer applies. */
export const WARNING_RESOLVED = "Resolved";

export interface BackendReport {
  /** "namespace/name" */
  readonly service: string;
  /** "10.0.0.5:8080". Absent if the Service has no ready endpoint. */
  readonly address?: string | undefined;
  /** Absent if the backend responds again. */
  readonly cause?: string | undefined;
}

export function formatBackendReport({ service, address, cause }: BackendReport): string {
  const backend = `Service ${service}${address ? ` at ${address}` : ""}`;
  return cause === undefined ? `Reached ${backend} again` : `Failed to reach ${backend}: ${cause}`;
}

export function parseBackendReport(message: string): BackendReport | undefined {
  const [, service, address, cause] =
    /Service (\S+)(?: at (\S+))?(?: again|: (.*))$/s.exec(message) ?? [];
  return service === undefined ? undefined : { service, address, cause };
}
