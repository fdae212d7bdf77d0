// Supervises the cluster's DNS process from the main process.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { addonRunDir } from "../processes/addon-files.ts";
import { AddonProcess, type AddonProcessOptions } from "../processes/addon-process.ts";
import type { DnsProgramSettings } from "./dns-program.ts";

export type DnsProcessOptions = Pick<
  AddonProcessOptions,
  "dir" | "runDir" | "verbosity" | "commandPrefix"
> &
  Omit<DnsProgramSettings, "portFile">;

export class DnsProcess extends AddonProcess {
  readonly #portFile: string;

  constructor({ dir, runDir, verbosity, commandPrefix, ...settings }: DnsProcessOptions) {
    const portFile = join(addonRunDir(runDir, "dns"), "port");
    super({
      name: "dns",
      dir,
      runDir,
      verbosity,
      commandPrefix,
      settings: { ...settings, portFile } satisfies DnsProgramSettings,
    });
    this.#portFile = portFile;
  }

  override async stop(): Promise<void> {
    await super.stop();
    // Delete the saved port, because another program may take that port before the next start.
    if (this.address !== "") rmSync(this.#portFile, { force: true });
  }
}
