import type { ApiServer, ClusterHealth } from "../../apiserver/mod.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { Component } from "../../platform/component.ts";

/** What differs between an API server in its own process and one in etcd's. */
export interface ApiServerLifecycle {
  /** Replaces the connection to --etcd-servers. */
  readonly store?: StoreClient;
  /** Replaces the verdict from what the components publish, for a host that can ask them. */
  health?(): Promise<ClusterHealth>;
  /** Resolves when the server is asked to stop. */
  waitForShutdown(): Promise<void>;
  /**
   * Runs `component`, which includes `server`, until it is asked to stop. Resolves with the exit
   * code.
   */
  run(component: Component, server: ApiServer): Promise<number>;
}
