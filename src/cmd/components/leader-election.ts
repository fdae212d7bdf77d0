// Leader election for component commands.

import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { LeaderElector } from "../../client/leaderelection.ts";
import type { ElectedComponent } from "../../components/serving/elected.ts";
import { runComponent, runningComponents, waitForShutdownSignal } from "./run-component.ts";

/**
 * Starts the component when it becomes the leader. Returns the exit code: 0 after a signal, 1 after
 * losing the lease, because its caches are then stale.
 */
export async function runElected({ transport, lease, create }: ElectedComponent): Promise<number> {
  const component = create();
  if (!lease) return runComponent(component);
  runningComponents.push(component);
  const abort = new AbortController();
  const failed = Promise.withResolvers<never>();
  const elector = new LeaderElector(transport, {
    namespace: lease.namespace,
    name: lease.name,
    identity: `${hostname()}_${randomUUID()}`,
    ...lease.timing,
    work: component,
    onStartedLeading: () => void component.start().catch(failed.reject),
    onStoppedLeading: () => {},
  });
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
