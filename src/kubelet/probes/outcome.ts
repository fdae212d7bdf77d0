export interface ProbeOutcome {
  ok: boolean;
  /** The event message. */
  output: string;
  /** Whether the connection was refused, so that the application has not seen the probe. */
  refused?: boolean;
  /** Set if the probe succeeded with a warning. */
  warning?: boolean;
  /** Upstream's result for a probe that could not run. It counts toward neither threshold. */
  errored?: "failure" | "unknown";
}
