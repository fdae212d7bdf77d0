// `kubun join`: this machine as a worker node of a cluster on another.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { SERVERS_FILE } from "../cluster/control-plane/machines/server-list.ts";
import { preflight } from "../cluster/doctor/preflight.ts";
import { discover, parseServer } from "../cluster/join/discovery.ts";
import { checkSameCluster, enroll, enrollAgain, type WorkerChoices } from "../cluster/join/enroll.ts";
import { tryDeregister } from "../cluster/join/leave.ts";
import { isWorker, type WorkerFile } from "../cluster/join/worker-dir.ts";
import { enableRuntimeFs } from "../cluster/machine/runtime-fs.ts";
import { answers, detach, type MainProcess, runAsDetachedChild, runInForeground } from "../cluster/main-process.ts";
import type { ClusterSettings } from "../cluster/model/cluster-settings.ts";
import { DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { hasIPv6 } from "../cluster/model/dual-stack.ts";
import { checkNetwork } from "../cluster/model/network-choice.ts";
import { nodeFlags } from "../cluster/model/node-flags.ts";
import { isRoot, sudoUser } from "../cluster/model/owner.ts";
import { remedy, setSubject, startRemedy } from "../cluster/model/remedy.ts";
import { checkChanges as checkSettingChanges, givenSettings } from "../cluster/model/setting-changes.ts";
import { stateDir } from "../cluster/model/state-dir.ts";
import { needsRoot } from "../cluster/model/sudo.ts";
import { cancelRestart, isRestarting } from "../cluster/processes/supervisor.ts";
import { Checklist } from "../cluster/progress/checklist.ts";
import { takeDown } from "../cluster/take-down.ts";
import { type JoinToken, parseToken } from "../cluster/tokens/text.ts";
import { setLogWriter, setVerbosity } from "../platform/log.ts";
import { checkArguments, expandArguments } from "./join/node-arguments.ts";
import { bool, choice, command, type FlagValues, integer, optionalText, UsageError, verbosity } from "./model/flags.ts";

const flags = {
  token: optionalText("TOKEN", "the token from 'kubun token create' (default: $KUBUN_TOKEN); not needed to start the node again"),
  server: optionalText("URL", "URL of the API server, instead of the argument"),
  "control-plane": bool(
    false,
    "also run the API server, etcd, the controllers and the scheduler; needs a token from 'kubun token create --control-plane'",
  ),
  "data-dir": optionalText("DIR", "directory for the node's certificates, images and volumes (default: /var/lib/kubun/join)"),
  mtu: integer("BYTES", 0, "MTU between machines, before any tunnel overhead; 0 uses that of the node's interface", [0, 65_535]),
  runtime: choice(["embedded", "containerd"], "embedded", "container runtime that kubun starts"),
  detach: bool(false, "run the node in the background, and return when it is ready"),
  v: verbosity,
  // Set by --detach for the process that stays.
  "detached-child": { ...bool(false, ""), hidden: true },
};

type Values = FlagValues<typeof flags>;

/** Only those that the user set, so that the others stay as they are. */
async function choicesOf(values: Values, given: ReadonlySet<string>): Promise<WorkerChoices> {
  return {
    ...(await expandArguments(givenSettings(nodeFlags, values, given))),
    ...(given.has("mtu") ? { mtu: values.mtu } : {}),
    ...(given.has("runtime") ? { runtime: values.runtime } : {}),
  };
}

const mainProcess = (dir: DataDir): MainProcess => ({
  dir,
  what: "node",
  async load() {
    const [{ startExclusively }, { startWorker }] = await Promise.all([import("../cluster/start.ts"), import("../cluster/join/worker.ts")]);
    return (progress, interrupt) =>
      startExclusively(dir, { hasNode: true, progress, interrupt }, (monitor) => startWorker(dir, dir.read() as WorkerFile, monitor));
  },
  async hint() {
    const { nodeName, server } = dir.read()!;
    return `\nThis machine is the node ${nodeName} of the cluster at ${server}.\n`;
  },
});

/** Throws a UsageError, before anything is created, if the node could not run pods here. Returns whether images need a file system of their own. */
async function checkMachine(dir: DataDir, settings: ClusterSettings, { runtime }: WorkerChoices): Promise<boolean> {
  const facts = await preflight(dir, { runtime: runtime === "containerd" ? runtime : "embedded", dualStack: hasIPv6(settings) });
  await checkNetwork(settings, "");
  return Boolean(facts.overlay);
}

async function joinFirstTime(dir: DataDir, server: string, token: JoinToken, choices: WorkerChoices): Promise<{ isNewNode: boolean }> {
  const found = await discover(server, token);
  await checkArguments(choices, found.settings);
  const needsRuntimeFs = await checkMachine(dir, found.settings, choices);
  const checklist = new Checklist();
  const enrolled = await checklist
    .run("TLS bootstrap", () => enroll(dir, server, token, found, { runtime: "embedded", owner: sudoUser(), ...choices }))
    .finally(() => checklist.close());
  if (needsRuntimeFs) enableRuntimeFs(dir);
  return enrolled;
}

/** Throws a UsageError for a flag that can't change, or not while pods run. */
function checkChanges(dir: DataDir, stored: WorkerFile, choices: WorkerChoices): void {
  if ((choices.nodeName ?? stored.nodeName) !== stored.nodeName)
    throw new UsageError(`--node-name ${choices.nodeName}: ${dir.path} holds the node ${stored.nodeName}: run ${remedy("leave")} first`);
  const { nodeLabels, nodeTaints, kubeletArgs, proxyArgs } = choices;
  const rows = Object.entries({ nodeLabels, nodeTaints, kubeletArgs, proxyArgs }).filter(([, value]) => value);
  checkSettingChanges(nodeFlags, Object.fromEntries(rows), stored, stored.pid !== undefined, dir.path);
  const current: WorkerChoices = { ...stored, nodeIp: stored.worker.address, mtu: stored.mtu ?? 0 };
  const changed = (Object.keys(choices) as (keyof WorkerChoices)[]).find(
    (key) => JSON.stringify(choices[key]) !== JSON.stringify(current[key]),
  );
  if (changed && stored.pid !== undefined)
    throw new UsageError(
      `--${changed.replace(/[A-Z]/g, (c) => `-${c.toLowerCase()}`)}: the node runs with another value: run ${remedy("down")} first`,
    );
}

async function prepareRestart(dir: DataDir, cluster: WorkerFile, token: JoinToken | undefined): Promise<void> {
  await checkMachine(dir, cluster.worker.settings, cluster);
  await cancelRestart(dir, cluster);
  if (cluster.server !== dir.read()?.server) rmSync(dir.file(SERVERS_FILE), { force: true });
  if (token) await enrollAgain(dir, cluster, token);
  dir.write(cluster);
}

/** Leaves nothing of a first start that failed, on the machine or in the cluster. */
async function undoJoin(dir: DataDir, isNewNode: boolean): Promise<void> {
  await takeDown(dir, { gracePeriod: 0 });
  // A Node that this machine was to replace stays as it is.
  if (isNewNode) for (const line of await tryDeregister(dir)) process.stderr.write(`${line}\n`);
  await dir.purge();
}

export default command({
  name: "join",
  summary: "Adds this machine to a cluster as a worker or a control plane, or starts it again",
  usage: "[URL]",
  maxArguments: 1,
  suggestions: { "-d": "--detach", "--discovery-token-ca-cert-hash": "--token", "--hostname-override": "--node-name" },
  examples: [
    ["kubun join https://192.0.2.10:6443 --token TOKEN --detach", "Join with the line that 'kubun token create' printed; needs sudo"],
    ["kubun join --detach", "Start the node again after 'kubun down' or a reboot"],
  ],
  flags,
  settings: nodeFlags,
  forService: async (texts) => (await import("./up/service.ts")).withAbsoluteArguments(texts),
  async run(values, [url = values.server], given) {
    setVerbosity(values.v);
    const dir = new DataDir(values["data-dir"] ?? join(stateDir(), "join"));
    setSubject(dir);
    const main = mainProcess(dir);
    if (values["detached-child"]) return runAsDetachedChild(main);
    const server = url === undefined ? undefined : parseServer(url);
    const text = values.token ?? process.env.KUBUN_TOKEN;
    // The processes that this one starts have no use for it.
    delete process.env.KUBUN_TOKEN;
    const token = text === undefined ? undefined : parseToken(text);
    if (!isRoot()) throw needsRoot("a node needs root for containers and their networks");
    if (values.v === 0) setLogWriter(() => {});
    const stored = dir.read();
    const choices = await choicesOf(values, given);
    if (values["control-plane"] || stored?.joinedControlPlane) {
      const [{ joinControlPlane }, { upWith }] = await Promise.all([import("./join/control-plane.ts"), import("./up.ts")]);
      return joinControlPlane({ dir, server, token, choices, detach: values.detach, verbosity: values.v, upWith });
    }
    // Without the token, which would stay visible in the list of processes.
    const run = (main: MainProcess) =>
      values.detach ? detach(main, ["join", `--data-dir=${dir.path}`, `--v=${values.v}`]) : runInForeground(main, values.v);
    if (stored) {
      if (!isWorker(stored))
        throw new UsageError(`${dir.path} holds a cluster of its own, which ${startRemedy()} starts: choose another --data-dir`);
      await checkArguments(choices, stored.worker.settings);
      checkChanges(dir, stored, choices);
      if (token) checkSameCluster(stored, token);
      if (isRunning(stored) && !isRestarting(stored) && (await answers(stored)))
        return void process.stdout.write(`already running (process ${stored.pid})\n${await main.hint()}`);
      await prepareRestart(dir, { ...stored, ...choices, server: server ?? stored.server }, token);
      return run(main);
    }
    if (!server || !token)
      throw new UsageError("a first join needs a URL and --token: 'kubun token create' on the control plane prints the line");
    const { isNewNode } = await joinFirstTime(dir, server, token, choices);
    let wasReady = false;
    const hint = () => {
      wasReady = true;
      return main.hint();
    };
    try {
      return await run({ ...main, hint });
    } finally {
      if (!wasReady) await undoJoin(dir, isNewNode);
    }
  },
});
