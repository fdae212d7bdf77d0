// An add-on in a process of its own, so that it neither blocks nor depends on the API server's
// thread, and outlasts the main process.
import { existsSync } from "node:fs";
import type { Component } from "../../platform/component.ts";
import { changingProcessFile } from "../model/change.ts";
import type { DataDir } from "../model/data-dir.ts";
import { isInstallerRunning } from "../model/service-start.ts";
import { addonRunDir, addonSettingsFile } from "./addon-files.ts";
import { MAIN_LOG } from "./launch.ts";
import { ProcessGroup } from "./process-group.ts";
import type { ComponentStatus } from "./status-socket.ts";

export interface AddonProcessOptions {
  /** A key of `addonPrograms` in ../lifecycle/subprocesses/addon.ts. */
  name: string;
  dir: DataDir;
  /** The cluster's run directory. */
  runDir: string;
  /** JSON for the program. */
  settings: object;
  verbosity: number;
  /** Returns the command that enters the first node. */
  commandPrefix(): string[];
}

export class AddonProcess implements Component {
  readonly name: string;
  readonly #group: ProcessGroup;
  readonly #runDir: string;

  constructor({ name, dir, runDir, settings, verbosity, commandPrefix }: AddonProcessOptions) {
    this.name = name;
    this.#runDir = runDir;
    this.#group = new ProcessGroup({
      dir,
      command: `addon ${name}`,
      indexes: [0],
      name: () => "",
      commandPrefix,
      runDir: () => addonRunDir(runDir, name),
      logFile: () => MAIN_LOG,
      verbosity,
      settings: () => ({ file: addonSettingsFile(runDir, name), content: settings }),
    });
  }

  /** The address of the add-on's component, once it has started. */
  get address(): string {
    return this.#group.lastStatuses(0)[0]?.address ?? "";
  }

  /** Adopts the process of an earlier start, or starts one. */
  async start(): Promise<void> {
    await this.#group.adopt(0);
    await this.#group.start(0);
  }

  notReady(): string | undefined {
    return this.#group.notReady();
  }

  childStatuses(): Promise<ComponentStatus[]> {
    return this.#group.components();
  }

  /**
   * Leaves the process running if another main process is taking over. Pods keep running through a
   * change of the settings, and so do the add-ons that serve them.
   */
  async stop(): Promise<void> {
    if (existsSync(changingProcessFile({ runDir: this.#runDir })) || isInstallerRunning())
      this.#group.release();
    else await this.terminate();
  }

  terminate(): Promise<void> {
    return this.#group.stop();
  }
}
