// `kubun join`: adds this machine to another machine's cluster, as a worker node or a control
// plane.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isRemoval } from "../../api/options/list-edit.ts";
import { checkNotMissing } from "../../cluster/catalog/missing.ts";
import { checkNoOrphan } from "../../cluster/catalog/orphan.ts";
import { parseToken } from "../../cluster/credentials/tokens/text.ts";
import { expandArguments } from "../../cluster/facts/node-arguments.ts";
import { parseServer } from "../../cluster/join/discovery.ts";
import type { JoinNodeOptions } from "../../cluster/join/worker-dir.ts";
import { acceptSettings, joinRequestOf, joinWorker } from "../../cluster/lifecycle/join-worker.ts";
import { runDetached } from "../../cluster/lifecycle/launch.ts";
import { editSavedLists } from "../../cluster/lifecycle/saved-lists.ts";
import { waitForMachine } from "../../cluster/lifecycle/service/wait.ts";
import { settle } from "../../cluster/lifecycle/settle.ts";
import { roleOf } from "../../cluster/model/cluster-file.ts";
import { DataDir, isRunning } from "../../cluster/model/data-dir.ts";
import { nodeFlags, topologySettings } from "../../cluster/model/node-spec.ts";
import { isRoot } from "../../cluster/model/owner.ts";
import { setTargetCluster } from "../../cluster/model/remedy.ts";
import { stateDir } from "../../cluster/model/state-dir.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import type { StartRequest } from "../../cluster/plan/facts.ts";
import { editedLists } from "../../cluster/spec/lists.ts";
import { setLogWriter, setVerbosity } from "../../platform/log.ts";
import { isServiceComingBack } from "../model/cluster-lock.ts";
import type { FlagSource } from "../model/flag-file.ts";
import {
  bool,
  choice,
  command,
  integer,
  optionalText,
  UsageError,
  verbosity,
} from "../model/flags.ts";
import { checkOutputFlag, dryRunOutput } from "./up/flags.ts";
import { withEditFlags } from "./up/list-flags.ts";
import { reporter } from "./up/report.ts";
import { readSettingFlags } from "./up/request.ts";

const flags = {
  token: optionalText(
    "TOKEN",
    "the token from 'kubun token create' (default: $KUBUN_TOKEN); not needed to start the node again",
  ),
  server: optionalText("URL", "URL of the API server, instead of the argument"),
  "control-plane": bool(
    false,
    "also run the API server, etcd, the controllers and the scheduler; needs a token from 'kubun token create --control-plane'",
  ),
  "data-dir": optionalText(
    "DIR",
    "directory for the node's certificates, images and volumes (default: /var/lib/kubun/join)",
  ),
  mtu: integer(
    "BYTES",
    0,
    "MTU between machines, before any tunnel overhead; 0 uses that of the node's interface",
    [0, 65_535],
  ),
  runtime: choice(["embedded", "containerd"], "embedded", "container runtime that kubun starts"),
  detach: bool(false, "run the node in the background, and return when it is ready"),
  "dry-run": bool(false, "only check that the node could start"),
  output: dryRunOutput,
  v: verbosity,
  // A node that runs passes the cluster's new settings on standard input.
  "accept-settings": { ...bool(false, ""), hidden: true },
  // --detach sets this for the background process.
  "detached-child": { ...bool(false, ""), hidden: true },
};

async function printNode(dir: DataDir): Promise<void> {
  const { nodeName, server } = dir.read()!;
  process.stdout.write(`\nThis machine is the node ${nodeName} of the cluster at ${server}.\n`);
}

/** A node saves the fields of a configuration file as arguments, so they join its list as such. */
async function nodeOptionsOf(source: FlagSource, dir: DataDir): Promise<JoinNodeOptions> {
  const stored = dir.read();
  const { values, edits } = await readSettingFlags(source);
  const given = await expandArguments({ ...values, ...editedLists({}, edits) }, stored);
  for (const key of ["kubeletArgs", "proxyArgs"] as const) {
    const removals = edits[key]?.filter((item) => item === "" || isRemoval(item));
    // A service that falls back to its last working settings has none.
    if (removals && given[key]) edits[key] = [...removals, ...given[key]];
    else delete edits[key];
  }
  return { ...given, ...(await editSavedLists(dir, stored, edits)) } as JoinNodeOptions;
}

/** The request in the flags of a service or a dry run, for a start after the process has ended. */
export async function nextStartOf(source: FlagSource, dir: DataDir): Promise<StartRequest> {
  const { server, token } = source.values as { server?: string; token?: string };
  const nodeOptions = await nodeOptionsOf(source, dir);
  if (roleOf(dir.read()) === "control-plane")
    return { role: "cluster", settings: nodeOptions, handOver: "now" };
  const { request } = await joinRequestOf({
    dir,
    nodeOptions,
    server: server === undefined ? undefined : parseServer(server),
    token: token === undefined ? undefined : parseToken(token),
  });
  return { ...request, handOver: "now" };
}

export default command({
  name: "join",
  usage: "[URL]",
  maxArguments: 1,
  suggestions: {
    "-d": "--detach",
    "--discovery-token-ca-cert-hash": "--token",
    "--hostname-override": "--node-name",
  },
  examples: [
    [
      "kubun join https://192.0.2.10:6443 --token TOKEN --detach",
      "Join with the line that 'kubun token create' printed; needs sudo",
    ],
    ["kubun join --detach", "Start the node again after 'kubun down' or a reboot"],
  ],
  flags,
  settings: {
    ...withEditFlags(nodeFlags),
    containerRuntimeEndpoint: topologySettings.containerRuntimeEndpoint,
  },
  adjustServiceFlags: async (texts) =>
    (await import("./up/service.ts")).withAbsoluteArguments(texts),
  async run(values, [url = values.server], given) {
    setVerbosity(values.v);
    const dir = new DataDir(values["data-dir"] ?? join(stateDir(), "join"));
    setTargetCluster(dir);
    if (values["detached-child"]) return runDetached("join", dir.path, values.v);
    if (values["accept-settings"]) return acceptSettings(dir, JSON.parse(readFileSync(0, "utf8")));
    checkOutputFlag(values);
    if (url !== (values.server ?? url))
      throw new UsageError(
        `--server ${values.server} and the argument ${url} name different servers`,
      );
    const server = url === undefined ? undefined : parseServer(url);
    const text = values.token ?? process.env.KUBUN_TOKEN;
    // Child processes do not need the token.
    delete process.env.KUBUN_TOKEN;
    const token = text === undefined ? undefined : parseToken(text);
    if (!isRoot()) throw needsRoot("a node needs root for containers and their networks");
    checkNoOrphan(dir.path);
    if (values["dry-run"]) {
      checkNotMissing(dir.path);
      const request = await nextStartOf(
        { values: { ...values, server: url, token: text }, given },
        dir,
      );
      const { lookAhead, printPlan } = await import("./up/dry-run.ts");
      // Unlike a service, this start is the user's, and reads their variables.
      const plan = await lookAhead(
        dir,
        isRunning(dir.read()) ? request : { ...request, handOver: undefined },
      );
      const headings = [`This kubun can start the node in ${dir.path}.`];
      return printPlan(plan, { dir, format: values.output, headings });
    }
    await waitForMachine(dir.path);
    if (!existsSync(dir.path)) checkNotMissing(dir.path);
    if (!isServiceComingBack(dir.path)) await values.lock!.take(dir, { creates: true });
    checkNotMissing(dir.path);
    await settle(dir, { kind: "start" });
    if (values.v === 0) setLogWriter(() => {});
    const nodeOptions = await nodeOptionsOf({ values, given }, dir);
    const request = { dir, server, token, nodeOptions, detach: values.detach, verbosity: values.v };
    if (!values["control-plane"] && roleOf(dir.read()) !== "control-plane")
      return joinWorker(request, () => printNode(dir));
    return (await import("../../cluster/lifecycle/join-control-plane.ts")).joinControlPlane(
      request,
      reporter,
    );
  },
});
