// An add-on in a process of its own, so that it neither blocks nor depends on the API server's
// thread.
import type { Component } from "../../platform/component.ts";
import type { DataDir } from "../model/data-dir.ts";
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

  constructor({ name, dir, runDir, settings, verbosity, commandPrefix }: AddonProcessOptions) {
    this.name = name;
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

  /** Leaves the process running, for the next main process. */
  release(): void {
    this.#group.release();
  }

  stop(): Promise<void> {
    return this.#group.stop();
  }
}
