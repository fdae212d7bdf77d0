// The commands of the subprocesses of `up`. A subprocess reads its settings from the data
// directory and reports progress on stdout.

import { isUnavailable } from "../../client/etcd/external.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { setTargetCluster } from "../../cluster/model/remedy.ts";
import {
  type RunningSubprocess,
  type SubprocessContext,
  waitForLaunch,
} from "../../cluster/processes/launch.ts";
import { DetachedProgress } from "../../cluster/processes/progress.ts";
import { serveStatusSocket } from "../../cluster/processes/status-socket.ts";
import { armWatchdog } from "../../cluster/processes/watchdog.ts";
import { errorMessage } from "../../platform/errors.ts";
import { logInSystemTimeZone } from "../../platform/linux/time-zone.ts";
import { onWarningOrError, setVerbosity } from "../../platform/log.ts";
import { deferJitUntilReady, markChildReady } from "../../platform/runtime/jit.ts";
import { command, integer, UsageError, verbosity } from "../model/flags.ts";
import { dataDir } from "../model/shared-flags.ts";

export interface SubprocessOptions {
  name: string;
  summary: string;
  /** The default, help text and range of --index. */
  index: [defaultValue: number, help: string, range: [number, number]];
  /** The command's positional argument, if it takes one. */
  argument?: { usage: string; example: string };
  load(): Promise<{
    default(context: SubprocessContext): Promise<RunningSubprocess>;
    /** Imports what its start would import later. */
    loadCode?(args: readonly string[]): Promise<unknown>[];
  }>;
}

const subprocessCommand = ({
  name,
  summary,
  index: [defaultIndex, indexHelp, range],
  argument,
  load,
}: SubprocessOptions) =>
  command({
    name,
    summary,
    ...(argument ? { usage: argument.usage, maxArguments: 1 } : {}),
    examples: [
      [
        `kubun ${name}${argument ? ` ${argument.example}` : ""} --data-dir .kubun --index ${defaultIndex}`,
        "How 'kubun up' starts it; you do not need to run it yourself",
      ],
    ],
    flags: {
      "data-dir": dataDir,
      index: integer("N", defaultIndex, indexHelp, range),
      v: verbosity,
    },
    async run(values, args) {
      setVerbosity(values.v);
      deferJitUntilReady();
      logInSystemTimeZone();
      const { default: start, loadCode } = await load();
      if (!(await waitForLaunch(() => loadCode?.(args) ?? []))) return 0;
      // Both the terminal and `up` may send a signal, and the second must not interrupt the
      // shutdown.
      const shutdownRequested = new Promise<void>((done) => {
        for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => done());
      });
      const progress = new DetachedProgress();
      const unwatch = onWarningOrError((text) => progress.send({ type: "problem", text }));
      try {
        const dir = new DataDir(values["data-dir"]);
        setTargetCluster(dir);
        const cluster = dir.readActive();
        if (!cluster) throw new UsageError(`no cluster in ${dir.path}`);
        const running = await start({
          dir,
          cluster,
          index: values.index,
          args,
          progress,
          shutdownRequested,
        }).finally(unwatch);
        const statusServer = serveStatusSocket(running.runDir, running.statuses);
        markChildReady();
        armWatchdog();
        progress.send({
          type: "ready",
          server: running.server,
          kubeconfig: running.kubeconfig ?? "",
          rows: running.announcesComponents && (await running.statuses()),
        });
        const code = await Promise.race([
          shutdownRequested.then(() => 0),
          running.fatalError?.then(() => 1) ?? new Promise<never>(() => {}),
        ]);
        statusServer.stop();
        await running.stop();
        return code;
      } catch (e) {
        const message = errorMessage(e);
        progress.send({
          type: "failed",
          message,
          usage: e instanceof UsageError,
          again: isUnavailable(e),
        });
        throw e;
      }
    },
  });

export const nodeCommand = subprocessCommand({
  name: "node",
  summary: "Runs one node of a cluster (used by up)",
  index: [1, "index of the node; 0 is the first node", [0, 99]],
  load: () => import("../../cluster/lifecycle/subprocesses/node.ts"),
});

export const addonCommand = subprocessCommand({
  name: "addon",
  summary: "Runs an add-on of a cluster, such as DNS (used by up)",
  argument: { usage: "NAME", example: "dns" },
  index: [0, "index of the process; always 0", [0, 0]],
  load: () => import("../../cluster/lifecycle/subprocesses/addon.ts"),
});

export const balancerCommand = subprocessCommand({
  name: "balancer",
  summary:
    "Runs the load balancer of a high-availability control plane (used by up --control-planes)",
  index: [0, "index of the load balancer; always 0", [0, 0]],
  load: () => import("../../cluster/lifecycle/subprocesses/balancer.ts"),
});

export const controlPlaneCommand = subprocessCommand({
  name: "control-plane",
  summary: "Runs one replica of a high-availability control plane (used by up --control-planes)",
  index: [0, "index of the control plane replica, from 0", [0, 6]],
  load: () => import("../../cluster/lifecycle/subprocesses/control-plane.ts"),
});
