import { selfCommand } from "../../platform/program.ts";
import type { SpecValues } from "../model/spec.ts";
import { encodeValues } from "../model/spec-values.ts";
import type { Owner } from "../model/user.ts";
/** How a command runs the main process. None of it is part of the spec. */
export interface LaunchOptions {
  detach: boolean;
  verbosity: number;
  /** An absolute path for the admin kubeconfig; by default that of the last start. */
  kubeconfig?: string | undefined;
  /** The cluster's owner. Defaults to the user who ran sudo, or else the current owner. Passing root removes the owner. */
  owner?: Owner | undefined;
}

/** Builds the `kubun up` command line for this request, to be run in another process. */
export function upCommand(dataDir: string, request: SpecValues, { detach, verbosity, kubeconfig, owner }: LaunchOptions): string[] {
  const flags = {
    "data-dir": dataDir,
    request: encodeValues(request),
    detach,
    v: verbosity,
    kubeconfig,
    owner: owner && `${owner.uid}:${owner.gid}`,
  };
  return selfCommand("up", ...Object.entries(flags).flatMap(([name, value]) => (value === undefined ? [] : `--${name}=${value}`)));
}

/** The command that stops a cluster without waiting for its pods. */
export const downCommand = (dataDir: string, ...flags: string[]): string[] =>
  selfCommand("down", "--grace-period=0", `--data-dir=${dataDir}`, ...flags);
