import type { LocalWebhooks } from "../model/local-webhooks.ts";
import type { FaultInjector } from "./injector.ts";
import type { KubectlDeletions } from "./kubectl-deletions.ts";

/**
 * The fault injection and clock controls that a test cluster's API server exposes to clients
 * (proto/kubun/test).
 */
export interface TestControls {
  readonly faults: FaultInjector;
  readonly localWebhooks?: LocalWebhooks;
  /**
   * The simulated clock. Undefined if the cluster has real nodes, because their clocks cannot be
   * advanced.
   */
  readonly clock?:
    | {
        now(): number;
        advance(ms: number, signal?: AbortSignal): Promise<void>;
        readonly slowedLoops?: string[];
      }
    | undefined;
  /** Aborts when the components begin to stop, which cancels the timers that an advance runs. */
  readonly stopping?: AbortSignal;
  /** Set in a cluster that empties deleted namespaces as early as it can. */
  readonly kubectlDeletions?: KubectlDeletions;
}
