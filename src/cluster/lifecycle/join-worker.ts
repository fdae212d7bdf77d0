// Adds this machine to a cluster as a worker node, or starts that node again.

import { UsageError } from "../../api/options/usage-error.ts";
import { fetchGeneration } from "../control-plane/machines/fence.ts";
import {
  resetServers,
  SERVERS_FILE,
  storedGeneration,
} from "../control-plane/machines/server-list.ts";
import type { JoinToken } from "../credentials/tokens/text.ts";
import { checkServer, discover } from "../join/discovery.ts";
import type { JoinNodeOptions } from "../join/enroll.ts";
import { checkSameCluster, enroll, reenroll, storedOptions } from "../join/enroll.ts";
import { tryDeregister } from "../join/leave.ts";
import { isWorker, type WorkerFile, withSettings } from "../join/worker-dir.ts";
import { enableRuntimeFs } from "../machine/runtime-fs.ts";
import type { MainProcess } from "../main-process.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { startRemedy } from "../model/remedy.ts";
import type { ResolvedSpec } from "../model/spec.ts";
import { sudoUser } from "../model/user.ts";
import { Checklist } from "../processes/checklist.ts";
import { cancelRestart, isSupervised } from "../processes/supervisor.ts";
import { deleteData } from "../purge.ts";
import { resetLines } from "../spec/describe.ts";
import { takeDown } from "../take-down.ts";
import { Decision } from "./decision.ts";
import { launch, resolveLocalSpec } from "./launch.ts";
import type { LaunchOptions } from "./launch-options.ts";
import { recordProxyMode } from "./proxy-mode.ts";
import type { Start } from "./start-request.ts";
import { isRunningAndResponsive, readAfterStart } from "./version.ts";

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

const mainProcess = (
  { dir, verbosity = 0 }: JoinRequest,
  spec: ResolvedSpec,
  onReady: () => Promise<void>,
): MainProcess => ({
  dir,
  command: "join",
  plan: { spec, kubeconfig: "", verbosity },
  onReady,
});

/** Throws a UsageError for a token or a server with which this machine cannot join. */
async function firstJoinOf({ dir, server, token, nodeOptions }: WorkerRequest) {
  if (!server || !token)
    throw new UsageError(
      "a first join needs a URL and --token: 'kubun token create' on the control plane prints the line",
    );
  const discovery = await discover(server, token);
  const { settings } = discovery;
  const spec = {
    ...resolveLocalSpec(dir, undefined, {}),
    ...settings,
    ...storedOptions(nodeOptions),
  };
  const start: Start = {
    way: "worker",
    dir,
    stored: undefined,
    spec,
    request: nodeOptions,
    joins: { server, settings },
  };
  return { server, token, discovery, start };
}

function restartOf(
  { dir, server, token, nodeOptions }: WorkerRequest,
  stored: WorkerFile,
  runState?: "running",
): Start {
  if (token) checkSameCluster(stored, token);
  // A --node-ip that equals the node's current address does not count as a changed setting.
  const { nodeIp } = nodeOptions;
  const saved = nodeIp === stored.worker.address ? { ...stored, nodeIp } : stored;
  const spec = resolveLocalSpec(dir, saved, nodeOptions, runState);
  const joins = { server: server ?? stored.server, settings: stored.worker.settings };
  return { way: "worker", dir, stored, spec, request: nodeOptions, joins };
}

/** What `join` would decide once the node is stopped. */
export async function previewJoin(join: WorkerRequest): Promise<Decision> {
  const stored = join.dir.read();
  if (stored && !isWorker(stored)) throw dataDirInUseError(join.dir);
  const start = stored ? restartOf(join, stored) : (await firstJoinOf(join)).start;
  return new Decision({ ...start, isPreview: true }).run();
}

async function decide(start: Start): Promise<Decision> {
  const decision = await new Decision(start).run();
  for (const warning of decision.warnings) process.stderr.write(`${warning}\n`);
  decision.printRows();
  return decision;
}

/**
 * Records the cluster's new settings for the next start of a node that runs.
 * @throws UsageError if the node could not start with them
 */
export async function acceptSettings(dir: DataDir, settings: ClusterSettings): Promise<void> {
  const stored = withSettings(dir.read() as WorkerFile, settings);
  const start = restartOf({ dir, nodeOptions: {} }, stored);
  const { facts } = await decide(start);
  dir.update((record) => withSettings(record as WorkerFile, settings));
  await recordProxyMode(dir, start.spec, facts!);
}

async function joinFirstTime(join: JoinRequest, onReady: () => Promise<void>): Promise<number> {
  const { dir, nodeOptions } = join;
  const { server, token, discovery, start } = await firstJoinOf(join);
  const { facts } = await decide(start);
  const checklist = new Checklist();
  const { isNewNode } = await checklist
    .run("TLS bootstrap", () =>
      enroll(dir, server, token, discovery, {
        runtime: "embedded",
        owner: sudoUser(),
        ...nodeOptions,
      }),
    )
    .finally(() => checklist.close());
  let wasReady = false;
  try {
    if (facts?.overlay) enableRuntimeFs(dir);
    const spec = resolveLocalSpec(dir, dir.read(), {});
    if (facts) await recordProxyMode(dir, spec, facts);
    const main = mainProcess(join, spec, () => {
      wasReady = true;
      return onReady();
    });
    return await launch(main, undefined, join.detach);
  } finally {
    if (!wasReady) await undoJoin(dir, isNewNode);
  }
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

async function restart(
  join: JoinRequest,
  stored: WorkerFile,
  onReady: () => Promise<void>,
): Promise<number> {
  const { dir, server = stored.server, token } = join;
  const isUp = await isRunningAndResponsive(stored);
  const start = restartOf(join, stored, isUp ? "running" : undefined);
  const { spec } = start;
  const changesServer =
    server !== stored.server ||
    (join.server !== undefined && (await hasNewerGeneration(dir, stored)));
  if (isUp && !changesServer) {
    if (token) await reenroll(dir, stored, token);
    process.stdout.write(`already running (process ${stored.pid})\n`);
    await onReady();
    return 0;
  }
  if (isUp && !isSupervised(stored))
    throw new UsageError(
      `the node runs in the foreground or as a service, with the server ${stored.server}: for a service, pass the URL to 'kubun install join'; otherwise run 'kill ${stored.pid}' first, which leaves pods running`,
    );
  const { facts } = await decide(start);
  if (changesServer) await switchServer(server, dir, stored);
  if (token) await reenroll(dir, { ...stored, server }, token);
  if (facts) await recordProxyMode(dir, spec, facts);
  for (const line of resetLines(stored, spec)) process.stdout.write(`${line}\n`);
  return launch(mainProcess(join, spec, onReady), stored, join.detach || isUp);
}

/** Resolves with the exit code. */
export async function joinWorker(join: JoinRequest, onReady: () => Promise<void>): Promise<number> {
  const stored = await readAfterStart(join.dir);
  if (!stored) return joinFirstTime(join, onReady);
  if (!isWorker(stored)) throw dataDirInUseError(join.dir);
  return restart(join, stored, onReady);
}
