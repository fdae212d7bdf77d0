// The flags of `kubun run`. Most are those of `up`.

import { DEFAULT_VERSION, kubernetesVersions } from "../../../api/version.ts";
import { shareFlag } from "../../../backup/share-flag.ts";
import { BIND_LOCAL } from "../../../cluster/model/bind-address.ts";
import type { SpecValues, specSettings } from "../../../cluster/model/spec.ts";
import { bool, type FlagTable, optionalText } from "../../model/flags.ts";
import { allFlags, type flags } from "../up/flags.ts";

/** The flags for a cluster's location and process, which `run` sets itself. */
const RESERVED_FLAGS =
  /^(name|data-dir|kubeconfig|detach|dry-run|output|detached-child|preload|request|control-plane-only)$/;

/** What a test commonly sets. The other flags of `up` work too, and its help has them. */
const SHOWN_FLAGS =
  /^(kubernetes-version|feature-gates|(simulated-|strict-|isolate-)?nodes|network|apiserver-arg|manifests|disable|gateway-api|registry|port|testing|config|v)$/;

/** Help texts for the flags whose default differs in `run`. */
const help: Readonly<Record<string, string>> = {
  "kubernetes-version": `Kubernetes version to run as: ${kubernetesVersions.join(", ")} or latest (default: ${DEFAULT_VERSION})`,
  "feature-gates": "feature gates for all components, as NAME=true|false pairs",
  nodes: "number of nodes that run containers (default: none)",
  "simulated-nodes":
    "number of simulated nodes, whose pods report Running without containers (default: 1 without --nodes)",
  port: "TCP port of the API server (default: a free one)",
  testing: "serve 'kubun fault' and 'kubun clock' (default: true with a single control plane)",
};

const inheritedFlags: FlagTable = Object.fromEntries(
  Object.entries(allFlags as FlagTable)
    .filter(([name]) => !RESERVED_FLAGS.test(name))
    .map(([name, flag]) => {
      if (!SHOWN_FLAGS.test(name)) return [name, { ...flag, hidden: true }];
      return [name, help[name] ? { ...flag, help: help[name], show: () => "" } : flag];
    }),
);

const runOnlyFlags = {
  from: optionalText(
    "SOURCE",
    "name or data directory of a cluster to start a copy of, with its nodes and settings",
  ),
  share: shareFlag,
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
    // Not the address of the cluster that it copies.
    bindAddress: BIND_LOCAL,
    ...request,
    testing,
  };
}
