// The process of an add-on, which `AddonProcess` starts.

import { readFileSync } from "node:fs";
import { UsageError } from "../../../api/options/usage-error.ts";
import type { Component } from "../../../platform/component.ts";
import { skipDefaultCAs } from "../../../platform/default-cas.ts";
import { addonRunDir, addonSettingsFile } from "../../processes/addon-files.ts";
import type { RunningSubprocess, SubprocessContext } from "../../processes/launch.ts";
import { componentStatuses } from "../../processes/status-socket.ts";

/** Makes the add-on's component from the settings of its `AddonProcess`. */
type Program = (settings: never) => Component | Promise<Component>;

const addonPrograms: Readonly<Record<string, () => Promise<{ default: Program }>>> = {
  dns: () => import("../../addons/dns-program.ts"),
  gateway: () => import("../../addons/gateway/program.ts"),
  registry: () => import("../../images/registry-program.ts"),
};

function load([name = ""]: readonly string[]): Promise<{ default: Program }> {
  if (!Object.hasOwn(addonPrograms, name))
    throw new UsageError(
      `no add-on ${JSON.stringify(name)}; there are: ${Object.keys(addonPrograms).join(", ")}`,
    );
  return addonPrograms[name]!();
}

export const loadCode = (args: readonly string[]): Promise<unknown>[] => [load(args)];

export default async function start(context: SubprocessContext): Promise<RunningSubprocess> {
  const { runDir } = context.cluster;
  skipDefaultCAs();
  const program = await load(context.args);
  const name = context.args[0]!;
  const settings = JSON.parse(readFileSync(addonSettingsFile(runDir, name), "utf8"));
  const component = await program.default(settings as never);
  await component.start();
  return {
    server: component.address ?? "",
    runDir: addonRunDir(runDir, name),
    statuses: () => componentStatuses([component], ""),
    announcesComponents: true,
    stop: () => component.stop(),
  };
}
