import { flagsOf } from "../../../api/options/settings.ts";
import { type Owner, parseOwner } from "../../../cluster/model/owner.ts";
import { specSettings } from "../../../cluster/model/spec.ts";
import type { FlagTable } from "../../model/flags.ts";
import { bool, type Flag, optionalText, text, UsageError, verbosity } from "../../model/flags.ts";
import { dataDir, output } from "../../model/shared-flags.ts";
import { withEditFlags } from "./list-flags.ts";

const owner: Flag<Owner | undefined> = {
  placeholder: "USER",
  help: "name or UID[:GID] of the user who gets the kubeconfig and can use status, logs and image without root; root for none (default: the user who ran sudo, else the cluster's current owner)",
  fallback: undefined,
  parse: parseOwner,
  show: () => "",
};

export const dryRunOutput: typeof output = { ...output, help: "format of --dry-run" };

export const settings: typeof specSettings = withEditFlags(specSettings);

export const flags = {
  "data-dir": dataDir,
  kubeconfig: text(
    "FILE",
    "",
    "file to write the admin kubeconfig to; an existing file keeps its other entries (default DATA-DIR/admin.kubeconfig)",
  ),
  owner,
  config: optionalText(
    "FILE",
    'ClusterSpec file, configuration file of kind, or a YAML file with one flag per line, such as "nodes: 3"; command-line flags take precedence',
  ),
  detach: bool(false, "run the cluster in the background, and return when it is ready"),
  "dry-run": bool(
    false,
    "change nothing; check the settings and the machine, and show each change and step",
  ),
  output: dryRunOutput,
  v: verbosity,
  // --detach sets this for the background process.
  "detached-child": { ...bool(false, ""), hidden: true },
  preload: { ...bool(false, ""), hidden: true },
  // Set by `upCommand`.
  request: { ...optionalText("JSON", ""), hidden: true },
};

export const allFlags: FlagTable = { ...flagsOf(settings), ...flags };

export function checkOutputFlag(values: { output: string; "dry-run": boolean }): void {
  if (values.output === "json" && !values["dry-run"])
    throw new UsageError("-o json needs --dry-run");
}
