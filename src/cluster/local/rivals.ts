// Two controller managers create every pod twice, and a Lease keeps them apart only if both take it.
// So one that has only guessed its cluster first looks for another.
import { setTimeout as delay } from "node:timers/promises";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { ignoreNotFound, isForbidden, isNotFound } from "../../api/status.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { builtin, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { knownClusters } from "../catalog/catalog.ts";
import { listeners } from "../machine/listeners.ts";
import { isLocalDirectory } from "../model/local-cluster.ts";
import { commandFor, parts, sayChanges } from "./parts.ts";

type Singleton = "controller-manager" | "scheduler";

/** Milliseconds. */
const INTERVAL = 1000;
const TIMEOUT = 3000;

/** The component's own user may not read ComponentStatuses. */
function ignoreAbsent(error: unknown): undefined {
  if (!isNotFound(error) && !isForbidden(error)) throw error;
}

/** Returns a check of the Lease. It expires by this machine's clock, as in leader election. */
function leaseCheck(api: ApiTransport, part: Singleton): () => Promise<boolean> {
  const leases = resource(api, builtin("coordination.k8s.io/v1/Lease"), "kube-system");
  let seen = { renewTime: "", at: 0 };
  return async () => {
    const lease = await leases.get(`kube-${part}`).catch(ignoreNotFound);
    const { holderIdentity, renewTime = "", leaseDurationSeconds = 0 } = lease?.spec ?? {};
    if (renewTime !== seen.renewTime) seen = { renewTime, at: performance.now() };
    return Boolean(holderIdentity) && performance.now() < seen.at + leaseDurationSeconds * 1000;
  };
}

async function runsWithoutLease(
  api: ApiTransport,
  server: string,
  part: Singleton,
): Promise<boolean> {
  const status = await resource(api, builtin("v1/ComponentStatus")).get(part).catch(ignoreAbsent);
  if (status?.conditions?.[0]?.status === "True") return true;
  // `up` serves the API a moment before it starts these two.
  const running = knownClusters().filter(({ state }) => state === "running");
  if (running.some(({ cluster }) => cluster?.server === server)) return true;
  const isOnThisMachine = /^(127\.|localhost$|\[::1\]$)/.test(new URL(server).hostname);
  return isOnThisMachine && listeners().some(({ port }) => port === metricsPorts[`kube-${part}`]);
}

/**
 * Resolves with true once the cluster is seen to run no such component.
 * @param mayJoin whether to resolve with false when a local cluster appears first
 */
export async function waitUntilAlone(
  part: Singleton,
  config: RestConfig,
  mayJoin: boolean,
): Promise<boolean> {
  const api = new HttpTransport(config, { timeout: TIMEOUT });
  const isLeaseHeld = leaseCheck(api, part);
  const { title } = parts[part];
  const report = sayChanges();
  const advice = mayJoin
    ? `Waiting for a local cluster: run ${commandFor("store")} here, or name a cluster with --kubeconfig.`
    : "Waiting; to start anyway, name the cluster with --kubeconfig.";
  // One that takes no Lease would not yield after its restart, so its cluster is never taken over.
  let isTakenForGood = false;
  try {
    while (!(mayJoin && isLocalDirectory())) {
      try {
        if (await isLeaseHeld()) isTakenForGood = false;
        else if (!isTakenForGood) {
          if (!(await runsWithoutLease(api, config.server, part))) return true;
          isTakenForGood = true;
        }
        report(`That cluster already runs ${title}, so this one does nothing there. ${advice}`);
      } catch (error) {
        report(
          `Cannot tell whether that cluster runs ${title} (${(error as Error).message}). ${advice}`,
        );
      }
      await delay(INTERVAL);
    }
    return false;
  } finally {
    api.close();
  }
}
