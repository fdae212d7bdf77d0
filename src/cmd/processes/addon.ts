// `kubun addon NAME`: the process of an add-on, which `AddonProcess` starts.
import { readFileSync } from "node:fs";
import { addonRunDir, addonSettingsFile } from "../../cluster/processes/addon-files.ts";
import { componentStatuses, serveStatusSocket } from "../../cluster/processes/status-socket.ts";
import type { Component } from "../../platform/component.ts";
import { skipDefaultCAs } from "../../platform/default-cas.ts";
import { UsageError } from "../model/flags.ts";
import { subprocessCommand } from "./subprocess.ts";

/** Makes the add-on's component from the settings of its `AddonProcess`. */
type Program = (settings: never) => Component | Promise<Component>;

const addonPrograms: Readonly<Record<string, () => Promise<{ default: Program }>>> = {
  dns: () => import("../../cluster/addons/dns-program.ts"),
  gateway: () => import("../../cluster/addons/gateway/program.ts"),
  registry: () => import("../../cluster/images/registry-program.ts"),
};

function load([name = ""]: readonly string[]): Promise<{ default: Program }> {
  if (!Object.hasOwn(addonPrograms, name))
    throw new UsageError(
      `no add-on ${JSON.stringify(name)}; there are: ${Object.keys(addonPrograms).join(", ")}`,
    );
  return addonPrograms[name]!();
}

export default subprocessCommand({
  name: "addon",
  summary: "Runs an add-on of a cluster, such as DNS (used by up)",
  argument: { usage: "NAME", example: "dns" },
  index: [0, "index of the process; always 0", [0, 0]],
  async start({ cluster: { runDir }, args }) {
    skipDefaultCAs();
    const program = await load(args);
    const name = args[0]!;
    const settings = JSON.parse(readFileSync(addonSettingsFile(runDir, name), "utf8"));
    const component = await program.default(settings as never);
    await component.start();
    const rows = () => componentStatuses([component], "");
    const statusServer = serveStatusSocket(addonRunDir(runDir, name), rows);
    return {
      server: component.address ?? "",
      componentStatuses: rows(),
      async stop() {
        statusServer.stop();
        await component.stop();
      },
    };
  },
});
