// What a check needs from a temporary cluster. src/library/check-cluster.ts implements it.
import type { KubernetesVersion } from "../../api/version.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { ServedKind } from "../model/manifest.ts";

export interface CheckCluster extends AsyncDisposable {
  /** An administrator's in-process client. */
  readonly api: ApiTransport;
  /** How many objects the controllers and the nodes have created or deleted, except Events. */
  readonly progress: number;
  /** Serves a request of the administrator through the API server's whole handler chain. */
  fetch(request: Request): Promise<Response>;
  kinds(): ServedKind[];
  /** Resolves when every component waits for the clock or for a change. */
  idle(): Promise<void>;
  /** Advances the clock, which otherwise stands still, and fires the timers that are due. */
  advance(milliseconds: number): void;
}

export type StartCluster = (version: KubernetesVersion) => Promise<CheckCluster>;
