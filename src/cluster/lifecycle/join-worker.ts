// Adds this machine to a cluster as a worker node, or starts that node again.

import { UsageError } from "../../api/options/usage-error.ts";
import { fetchGeneration } from "../control-plane/machines/fence.ts";
import {
  resetServers,
  SERVERS_FILE,
  storedGeneration,
} from "../control-plane/machines/server-list.ts";
import type { JoinToken } from "../credentials/tokens/text.ts";
import { resolveContextOf } from "../facts/context.ts";
import { checkServer, type DiscoveryResult, discover } from "../join/discovery.ts";
import { checkSameCluster, enroll, reenroll } from "../join/enroll.ts";
import { tryDeregister } from "../join/leave.ts";
import {
  isWorker,
  type JoinNodeOptions,
  type WorkerFile,
  withSettings,
} from "../join/worker-dir.ts";
import type { MainProcess } from "../main-process.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { startRemedy } from "../model/remedy.ts";
import { sudoUser } from "../model/user.ts";
import type { StartRequest } from "../plan/facts.ts";
import type { Start } from "../plan/intent.ts";
import { Checklist } from "../processes/checklist.ts";
import { cancelRestart } from "../processes/supervisor.ts";
import { deleteData } from "../purge.ts";
import { resolveSpec } from "../spec/resolve.ts";
import { takeDown } from "../take-down.ts";
import { accept, makePlan } from "./accepted-plan.ts";
import { launch } from "./launch.ts";
import type { LaunchOptions } from "./launch-options.ts";
import { prepareNode } from "./prepare-node.ts";
import { isRunningAndResponsive, waitForStart } from "./running.ts";

export type JoinRequest = WorkerRequest & LaunchOptions;

export interface WorkerRequest {
  dir: DataDir;
  server?: string | undefined;
  token?: JoinToken | undefined;
  /** Only the options that the user set. The others keep their values. */
  nodeOptions: JoinNodeOptions;
}

export const dataDirInUseError = (dir: DataDir): UsageError =>
  new UsageError(
    `${dir.path} holds a cluster of its own, which ${startRemedy()} starts: choose another --data-dir`,
  );

/** Undoes a failed first start, on the machine and in the cluster. */
async function undoJoin(dir: DataDir, isNewNode: boolean): Promise<void> {
  await takeDown(dir, { gracePeriod: 0 });
  // Delete the Node only if this join created it.
  if (isNewNode) for (const line of await tryDeregister(dir)) process.stderr.write(`${line}\n`);
  await deleteData(dir, true);
}

/**
 * Stops the main process, which still uses the previous URLs. Throws a UsageError first unless the
 * new URL serves the cluster's CA.
 */
async function switchServer(server: string, dir: DataDir, stored: WorkerFile): Promise<void> {
  const generation = await checkServer(
    server,
    stored.worker.ca,
    storedGeneration(dir.file(SERVERS_FILE)),
  );
  await cancelRestart(dir, stored);
  resetServers(dir.file(SERVERS_FILE), server, generation);
  dir.set({ server });
}

/**
 * Whether the server at the original join URL has a newer cluster generation. False if it is down,
 * so that the node still starts.
 */
const hasNewerGeneration = async (dir: DataDir, { server, worker }: WorkerFile): Promise<boolean> =>
  (await fetchGeneration(server, worker.ca).catch(() => 0)) >
  storedGeneration(dir.file(SERVERS_FILE));

/** @throws UsageError for a token or a server with which this machine cannot join */
export async function joinRequestOf({
  dir,
  server,
  token,
  nodeOptions: settings,
}: WorkerRequest): Promise<{ request: StartRequest; discovery?: DiscoveryResult }> {
  const stored = dir.read();
  if (stored) {
    if (!isWorker(stored)) throw dataDirInUseError(dir);
    if (token) checkSameCluster(stored, token);
    const joins = {
      server: server ?? stored.server,
      settings: stored.worker.settings,
      hasToken: token !== undefined,
      isNewServer:
        server !== undefined &&
        (server !== stored.server || (await hasNewerGeneration(dir, stored))),
    };
    return { request: { role: "worker", settings, joins } };
  }
  if (!server || !token)
    throw new UsageError(
      "a first join needs a URL and --token: 'kubun token create' on the control plane prints the line",
    );
  const discovery = await discover(server, token);
  const joins = { server, settings: discovery.settings };
  return { request: { role: "worker", settings, joins }, discovery };
}

const warn = (text: string): void => void process.stderr.write(`${text}\n`);

/**
 * Records the cluster's new settings for the next start of a node that runs.
 * @throws UsageError if the node could not start with them
 */
export async function acceptSettings(dir: DataDir, settings: ClusterSettings): Promise<void> {
  const joins = { server: dir.read()!.server!, settings };
  const planned = await makePlan(dir, { role: "worker", settings: {}, joins, handOver: "now" });
  const start = accept(planned, warn);
  dir.update((record) => withSettings(record as WorkerFile, settings));
  await prepareNode(dir, start);
}

/** Resolves with whether it has created the Node. */
async function enrollFirstTime(
  { dir, server, token }: JoinRequest,
  discovery: DiscoveryResult,
  { settings }: Start,
): Promise<boolean> {
  const options = { runtime: "embedded", owner: sudoUser(), ...settings } as JoinNodeOptions;
  const checklist = new Checklist();
  const { isNewNode } = await checklist
    .run("TLS bootstrap", () => enroll(dir, server!, token!, discovery, options))
    .finally(() => checklist.close());
  return isNewNode;
}

/** Resolves with the exit code. */
export async function joinWorker(join: JoinRequest, onReady: () => Promise<void>): Promise<number> {
  const { dir, token, verbosity = 0 } = join;
  await waitForStart(dir);
  const before = dir.read();
  const wasUp = isWorker(before) && (await isRunningAndResponsive(before));
  const { request, discovery } = await joinRequestOf(join);
  const planned = await makePlan(dir, request);
  const start = accept(planned, warn);
  const stored = start.stored as WorkerFile;
  let undo: (() => Promise<void>) | undefined;
  await using _ = { [Symbol.asyncDispose]: async () => undo?.() };
  for (const action of planned.plan.actions) {
    if (action.kind === "switch-server") await switchServer(action.server, dir, stored);
    else if (action.kind === "prepare-node") await prepareNode(dir, start);
    else if (action.kind === "enroll" && !discovery)
      await reenroll(dir, { ...stored, server: request.joins!.server }, token!);
    else if (action.kind === "enroll") {
      const isNewNode = await enrollFirstTime(join, discovery!, start);
      undo = () => undoJoin(dir, isNewNode);
    }
  }
  if (start.process === "keep") {
    process.stdout.write(`already running (process ${stored.pid})\n`);
    await onReady();
    return 0;
  }
  // The enrollment has added the node's name and address.
  const spec = discovery
    ? resolveSpec(dir.read(), {}, resolveContextOf(dir, dir.read()))
    : start.spec;
  const main: MainProcess = {
    dir,
    command: "join",
    plan: { spec, kubeconfig: "", verbosity },
    onReady() {
      undo = undefined;
      return onReady();
    },
  };
  return await launch(main, start.stored, join.detach || wasUp);
}
