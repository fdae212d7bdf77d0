// Starts and resets the cluster, and publishes its state to the views.
import { discover } from "../../console/page/client/discover.ts";
import { SharedState } from "../../console/page/client/shared.ts";
import type { Kind } from "../../console/page/model/kind.ts";
import { drafts, toast } from "../../console/page/ui/open-work.ts";
import type { StartResult } from "../model/protocol.ts";
import { ClusterWorker } from "./cluster-worker.ts";

/** Set by the build: the path of the worker's script. */
declare const WORKER_SCRIPT: string;

export type ClusterState =
  | { phase: "starting" | "openInOtherTab" }
  | { phase: "failed"; message: string }
  | ({ phase: "running"; kinds: readonly Kind[] } & StartResult);

/**
 * Milliseconds to wait for the lock before the user is notified. After a reload, the previous page
 * can hold it for a moment.
 */
const OTHER_TAB_DELAY = 500;

export const worker = new ClusterWorker(new URL(WORKER_SCRIPT, location.href));
export const clusterState = new SharedState<ClusterState>({ phase: "starting" });
/** Whether a control's operation is in progress. */
export const isBusy = new SharedState(false);
/** Whether the user asked for a cluster that is not saved. */
export const isTemporary = new URLSearchParams(location.search).has("temporary");

/**
 * Resolves when no other tab uses the database, and keeps other tabs waiting until the signal
 * aborts. The storage's own lock is not enough, because a reset releases it.
 */
async function lockForThisTab(database: string, signal: AbortSignal): Promise<void> {
  // Where locks are missing or denied, the storage fails to open too, and the worker reports why.
  if (!navigator.locks) return;
  const notice = setTimeout(() => clusterState.set({ phase: "openInOtherTab" }), OTHER_TAB_DELAY);
  const { promise: granted, resolve } = Promise.withResolvers<void>();
  const holdUntilAborted = (): Promise<unknown> => {
    resolve();
    return new Promise((release) => signal.addEventListener("abort", release));
  };
  navigator.locks.request(database, { signal }, holdUntilAborted).catch(resolve);
  await granted;
  clearTimeout(notice);
}

/** Disables the controls during an operation, and shows its error if it fails. */
export async function runOperation(operation: () => Promise<unknown>): Promise<void> {
  isBusy.set(true);
  await operation().catch(({ message }: Error) => toast.set({ text: message }));
  isBusy.set(false);
}

async function finishStart(starting: Promise<StartResult>): Promise<void> {
  clusterState.set({ phase: "starting" });
  try {
    clusterState.set({ phase: "running", ...(await starting), kinds: await discover() });
  } catch (error) {
    return clusterState.set({ phase: "failed", message: (error as Error).message });
  }
  await runOperation(() => worker.run("installSample"));
}

export async function startCluster(): Promise<void> {
  // A page that the user has left can stay in the back/forward cache, where it would keep its
  // locks.
  const pageHidden = new AbortController();
  addEventListener("pagehide", () => {
    worker.terminate();
    pageHidden.abort();
  });
  window.addEventListener("pageshow", ({ persisted }) => persisted && location.reload());
  // Playgrounds in different directories of one host have separate clusters.
  const database = isTemporary
    ? undefined
    : `kubun-playground ${new URL(".", location.href).pathname}`;
  if (database) await lockForThisTab(database, pageHidden.signal);
  await finishStart(worker.run("start", { database }));
}

export function resetCluster(): Promise<void> {
  drafts.set(new Map());
  return finishStart(worker.run("reset"));
}
