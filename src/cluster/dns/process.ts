// The cluster's DNS server, as the main process keeps it.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { AddonProcess, type AddonProcessOptions, addonRunDir } from "../processes/addon-process.ts";
import type { DnsProgramSettings } from "./program.ts";

export interface DnsProcessOptions extends Pick<AddonProcessOptions, "dir" | "runDir" | "verbosity"> {
  /** Called at each start, so that the process can be preloaded before the API server has an address. */
  settings(): Omit<DnsProgramSettings, "portFile">;
}

export class DnsProcess extends AddonProcess {
  readonly #portFile: string;

  constructor(options: DnsProcessOptions) {
    const portFile = join(addonRunDir(options.runDir, "dns"), "port");
    super({ ...options, name: "dns", settings: (): DnsProgramSettings => ({ ...options.settings(), portFile }) });
    this.#portFile = portFile;
  }

  override async stop(): Promise<void> {
    await super.stop();
    // Another program may take the port before the next start.
    if (this.address !== "") rmSync(this.#portFile, { force: true });
  }
}
