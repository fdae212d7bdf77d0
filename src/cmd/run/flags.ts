// The flags of `kubun run`. Most are those of `up`.

import type { SpecValues, specSettings } from "../../cluster/model/spec.ts";
import { bool, type FlagTable, optionalText } from "../model/flags.ts";
import { allFlags, type flags } from "../up/flags.ts";

/** The flags for a cluster's location and process, which `run` sets itself. */
const RESERVED_FLAGS =
  /^(name|data-dir|kubeconfig|detach|detached-child|preload|request|control-plane-only)$/;

/** Help texts for the flags whose default differs in `run`. */
const help: Readonly<Record<string, string>> = {
  nodes: "number of nodes that run containers (default: none)",
  "simulated-nodes":
    "number of simulated nodes, whose pods report Running without containers (default: 1 without --nodes)",
  port: "TCP port of the API server (default: a free one)",
  testing: "serve 'kubun fault' and 'kubun clock' (default: true with a single control plane)",
};

const inheritedFlags: FlagTable = Object.fromEntries(
  Object.entries(allFlags as FlagTable)
    .filter(([name]) => !RESERVED_FLAGS.test(name))
    .map(([name, flag]) => [
      name,
      help[name] ? { ...flag, help: help[name], show: () => "" } : flag,
    ]),
);

const runOnlyFlags = {
  from: optionalText(
    "SOURCE",
    "name or data directory of a cluster to start a copy of, with its nodes and settings",
  ),
  "keep-on-failure": optionalText(
    "DIR",
    "if the command fails, save the logs, events and objects in a new directory below this one",
  ),
  "as-user": bool(
    false,
    "under sudo, run the command as the user who ran sudo, with their environment",
  ),
  // Set for the process that starts and deletes the cluster.
  keeper: { ...bool(false, ""), hidden: true },
};

export const runFlags = { ...inheritedFlags, ...runOnlyFlags } as typeof runOnlyFlags &
  Pick<typeof flags, "v" | "owner"> &
  Pick<typeof specSettings, "port">;

/** @param hasTopology whether a file or a source cluster says which nodes there are */
export function withRunDefaults(request: SpecValues, hasTopology: boolean): SpecValues {
  const decidesNodes =
    hasTopology || request.nodes || request.runtime || request.containerRuntimeEndpoint;
  const testing = request.testing ?? (request.controlPlanes ?? 1) === 1;
  return {
    ...(!decidesNodes && { controlPlaneOnly: true, simulatedNodes: 1 }),
    ...request,
    testing,
  };
}
