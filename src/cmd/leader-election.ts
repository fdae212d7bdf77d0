// Leader election for component commands, and its flags.

import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { settingsOf } from "../api/options/settings.ts";
import { LeaderElector } from "../client/leaderelection.ts";
import { electionOptions } from "../client/settings.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import { bool, type FlagValues, text, UsageError } from "./model/flags.ts";
import { waitForShutdownSignal } from "./run-component.ts";

const electionFlags = {
  "leader-elect": bool(true, "use leader election, so that only one replica is active"),
  "leader-elect-lease-duration": electionOptions.leaseDuration,
  "leader-elect-renew-deadline": electionOptions.renewDeadline,
  "leader-elect-retry-period": electionOptions.retryPeriod,
  "leader-elect-resource-namespace": text(
    "NAMESPACE",
    "kube-system",
    "namespace of the leader election Lease",
  ),
};

export const leaderFlags = (lease: string) => ({
  ...electionFlags,
  "leader-elect-resource-name": text("NAME", lease, "name of the leader election Lease"),
});

/**
 * Starts the component when it becomes the leader. Returns the exit code: 0 after a signal, 1 after
 * losing the lease, because its caches are then stale.
 */
export async function runAsLeader(
  transport: ApiTransport,
  component: Component,
  o: FlagValues<ReturnType<typeof leaderFlags>>,
): Promise<number> {
  const abort = new AbortController();
  const failed = Promise.withResolvers<never>();
  const options = {
    namespace: o["leader-elect-resource-namespace"],
    name: o["leader-elect-resource-name"],
    identity: `${hostname()}_${randomUUID()}`,
    ...settingsOf(electionOptions, o),
    work: component,
    onStartedLeading: () => void component.start().catch(failed.reject),
    onStoppedLeading: () => {},
  };
  let elector: InstanceType<typeof LeaderElector>;
  try {
    elector = new LeaderElector(transport, options);
  } catch (e) {
    throw new UsageError(`--leader-elect-…: ${(e as Error).message}`);
  }
  const election = elector.run(abort.signal).then(() => 1);
  try {
    return await Promise.race([waitForShutdownSignal().then(() => 0), election, failed.promise]);
  } finally {
    // The component stops before another candidate can become leader.
    await component.stop();
    abort.abort();
    await election;
  }
}
