/** Probe results by container. */
export interface ProbeResults {
  /** Whether the liveness probe of a container has failed. */
  livenessFailed(containerId: string): boolean;
  startupFailed(containerId: string): boolean;
  /** Whether a container counts as started: its startup probe passed, or it has none. */
  started(containerId: string): boolean;
}
