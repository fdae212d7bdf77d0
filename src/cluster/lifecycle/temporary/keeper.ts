// The process that starts and deletes the cluster of `kubun run`. It deletes the cluster when its
// standard input ends, which happens however `kubun run` exits.

import { join } from "node:path";
import { createInterface } from "node:readline";
import { errorMessage } from "../../../platform/errors.ts";
import { type ProcessId, run, signalProcess } from "../../../platform/process.ts";
import { selfCommand } from "../../../platform/program.ts";
import { waitAtMost } from "../../../platform/time/wait.ts";
import { warningsIn } from "../../doctor/rules.ts";
import { decodeValues } from "../../model/spec-values.ts";
import { envWithOriginalArgs } from "../../model/typed-words.ts";
import { findByEnvironment, withoutChildren } from "../../processes/find.ts";
import { upCommand } from "../launch-options.ts";
import type { ClusterRequest, KeeperMessage, Outcome, StartedCluster } from "./protocol.ts";
import { ScratchDir } from "./scratch.ts";

/** Milliseconds between two attempts to stop a cluster that is still starting. */
const STOP_INTERVAL = 200;

const warn = (error: unknown): void => void process.stderr.write(`kubun: ${errorMessage(error)}\n`);

interface Input {
  request: Promise<ClusterRequest | undefined>;
  outcome: Promise<Outcome>;
}

/**
 * Reads the messages of `kubun run` from stdin. `request` resolves with undefined if stdin closes
 * first.
 */
function readInput(): Input {
  const [request, outcome] = [
    Promise.withResolvers<ClusterRequest | undefined>(),
    Promise.withResolvers<Outcome>(),
  ];
  let command: ProcessId | undefined;
  const abandon = () => {
    if (command) signalProcess(command, "SIGTERM");
    request.resolve(undefined);
    outcome.resolve(command ? "failed" : "interrupted");
  };
  createInterface(process.stdin)
    .on("line", (line) => {
      const message = JSON.parse(line) as KeeperMessage;
      if ("request" in message) request.resolve(message);
      else if ("command" in message) command = message.command;
      else outcome.resolve(message.outcome);
    })
    .once("close", abandon);
  // A CI system signals every process of a job that it cancels. Ignore that, so that the cluster
  // stays up until the command exits.
  for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => {});
  return { request: request.promise, outcome: outcome.promise };
}

/** Resolves with the exit code of the step that failed, or 0. */
async function start(
  { request, options, from, share, underSudo }: ClusterRequest,
  { dataDir }: ScratchDir,
): Promise<number> {
  const steps = [
    ...(from === undefined
      ? []
      : [selfCommand("clone", "--start=false", `--share=${share.join()}`, "--", from, dataDir)]),
    upCommand(dataDir, decodeValues(request), options),
  ];
  for (const step of steps) {
    const { code, stdout } = await run(step, {
      env: envWithOriginalArgs(underSudo),
      // The user has to see a wait for the package manager while it lasts.
      onStderr: (chunk) => void process.stderr.write(chunk),
    });
    process.stderr.write(warningsIn(stdout));
    if (code !== 0) return code;
  }
  return 0;
}

/**
 * `kubun run` can be killed after it has started the command, and before it has sent the PID. The
 * command is then known by its environment. A wrapper that held it back would change its signal
 * dispositions or its variables.
 */
function terminateUnreportedCommand({ dataDir }: ScratchDir): void {
  for (const command of withoutChildren(findByEnvironment("KUBUN_CLUSTER", dataDir)))
    signalProcess(command, "SIGTERM");
}

/** @param isRunning false for a cluster that did not start, whose reason has been printed */
async function reportFailure(
  started: StartedCluster,
  { artifacts }: ClusterRequest,
  isRunning: boolean,
): Promise<void> {
  const causes = isRunning
    ? await (await import("./causes.ts")).describeCauses(started.kubeconfig)
    : undefined;
  if (causes) process.stderr.write(`kubun: ${causes}`);
  if (artifacts)
    await (await import("./artifacts.ts")).saveArtifacts(started, artifacts, causes).catch(warn);
}

/** Resolves with the exit code of the keeper. */
export async function runKeeper(): Promise<number> {
  const input = readInput();
  const request = await input.request;
  if (!request) return 0;
  // First, because an abandoned cluster holds node ports and host ports.
  await ScratchDir.removeAbandoned(ScratchDir.inTmpDir());
  const scratch = ScratchDir.create();
  let outcome: Outcome | undefined;
  try {
    const starting = start(request, scratch);
    const code = await Promise.race([starting, input.outcome]);
    if (typeof code !== "number") {
      do await scratch.down().catch(() => undefined);
      while ((await waitAtMost(starting, STOP_INTERVAL)) === undefined);
      return 0;
    }
    const started: StartedCluster = {
      dataDir: scratch.dataDir,
      kubeconfig: join(scratch.dataDir, "admin.kubeconfig"),
    };
    if (code === 0) process.stdout.write(`${JSON.stringify(started)}\n`);
    outcome = code === 0 ? await input.outcome : "failed";
    if (outcome === "interrupted") terminateUnreportedCommand(scratch);
    if (outcome === "failed") await reportFailure(started, request, code === 0);
    return code;
  } finally {
    await scratch.remove();
    // The first search misses a process that is in execve(2), whose environment reads as empty.
    if (outcome === "interrupted") terminateUnreportedCommand(scratch);
  }
}
