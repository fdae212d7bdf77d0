// Shows in the Kubernetes API that Calico runs on etcd, for `reach` and calicoctl.
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { realClock, wait } from "../../platform/time/clock.ts";
import { etcdLease } from "../model/on-etcd.ts";

const NAME = "calico-kube-controllers";
/** In milliseconds. The API server may start later, or an earlier instance may delete the Lease. */
const INTERVAL = 30_000;

/** A failure is only logged, because upstream's ClusterRole lacks these permissions. */
export function etcdLeaseHolder(cluster: ApiTransport): Component {
  const { name, ...leases } = etcdLease;
  const lease = { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata: { name } };
  const failureLog = new FailureLog({ log: logger(NAME), recovery: `Created the Lease ${name}` });
  const abort = new AbortController();
  let loop: Promise<void> | undefined;
  async function create(): Promise<void> {
    try {
      await cluster.create(leases, lease);
      failureLog.succeeded();
    } catch (error) {
      if (!isAlreadyExists(error))
        failureLog.failed(`Failed to create the Lease ${name}, which kubun reach reads`, error);
    }
  }
  async function keep(first: Promise<void>): Promise<void> {
    await first;
    for (;;) {
      await wait(realClock, INTERVAL, abort.signal);
      if (abort.signal.aborted) return;
      await create();
    }
  }
  return {
    name: NAME,
    start() {
      const first = create();
      loop = keep(first);
      return first;
    },
    notReady: () => undefined,
    async stop() {
      abort.abort();
      await loop;
      await cluster.delete(etcdLease).catch((error: unknown) => {
        if (!isNotFound(error)) failureLog.failed(`Failed to delete the Lease ${name}`, error);
      });
    },
  };
}
