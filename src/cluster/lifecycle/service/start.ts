// The start of a service, at which nobody is there to read an error. It tries the settings as they
// are. If they were edited and fail, it starts over with the last ones that worked. After any other
// failure it exits, and the init system tries again.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { readText, writeDurable } from "../../../platform/files.ts";
import { notifiedReady, notifyEnvironment } from "../../../platform/linux/systemd.ts";
import { selfCommand } from "../../../platform/program.ts";
import { runtime } from "../../../platform/runtime/runtime.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import {
  isInstallerRunning,
  rejectionWarning,
  type ServiceStart,
  service,
} from "../../model/service-start.ts";
import { SERVICE_VARIABLE } from "../../model/service-variable.ts";
import { withAbsoluteReferences } from "../../spec/copies.ts";
import { workingCopiesOf } from "./service.ts";

const REJECTION_VARIABLE = "KUBUN_SERVICE_REJECTION";
const MAX_REJECTION_LENGTH = 2000;

const warn = (text: string): void => void process.stderr.write(`kubun: warning: ${text}\n`);

function tryReadTextFile(path: string): string | undefined {
  try {
    return readTextFile(path);
  } catch {
    // The command reads the file next, and reports why it cannot.
    return undefined;
  }
}

export class ServiceSettings {
  readonly #start: ServiceStart;
  /** The texts that this start has read, by the path of their copy. */
  readonly #texts = new Map<string, string>();
  #copies: ReturnType<typeof workingCopiesOf> | undefined;
  #isReady = false;

  constructor() {
    const rejection = process.env[REJECTION_VARIABLE];
    delete process.env[REJECTION_VARIABLE];
    delete process.env[SERVICE_VARIABLE];
    this.#start = {
      isInstalling: isInstallerRunning(),
      rejection,
      hasEdits: false,
      environment: { ...notifyEnvironment, [SERVICE_VARIABLE]: "1" },
    };
    service.start = this.#start;
    if (rejection !== undefined) warn(rejectionWarning(rejection));
    void notifiedReady.then(() => this.#saveCopies());
  }

  /** Returns the file to read in place of the service's flag file. */
  flagFile(path: string): string {
    this.#copies = workingCopiesOf(path);
    return this.#choose(path, this.#copies.flags, tryReadTextFile(path));
  }

  /** The same for the configuration file that the flags name. */
  configFile(path: string): string {
    const text = tryReadTextFile(path);
    return this.#choose(
      path,
      this.#copies!.config,
      text && withAbsoluteReferences(text, dirname(path)),
    );
  }

  /** Replaces this process by one with the last working settings. Returns if that cannot help. */
  fallBack(failure: string): void {
    const { isInstalling, rejection, hasEdits, environment } = this.#start;
    if (this.#isReady || isInstalling || rejection !== undefined || !hasEdits) return;
    const argv = selfCommand(...process.argv.slice(2));
    // Further lines describe the state after the failure, which is about to change.
    const cause = failure.split(/[\n\0]/)[0]!.slice(0, MAX_REJECTION_LENGTH);
    runtime.execve(argv[0]!, argv, { ...process.env, ...environment, [REJECTION_VARIABLE]: cause });
  }

  #choose(path: string, copy: string, text: string | undefined): string {
    if (this.#start.rejection !== undefined) return existsSync(copy) ? copy : path;
    const working = readText(copy);
    if (text === working) return path;
    if (working !== undefined) this.#start.hasEdits = true;
    if (text !== undefined) this.#texts.set(copy, text);
    return path;
  }

  #saveCopies(): void {
    this.#isReady = true;
    try {
      for (const [copy, text] of this.#texts) writeDurable(copy, text, 0o600);
    } catch (error) {
      warn(`failed to save a copy of the working settings: ${(error as Error).message}`);
    }
  }
}
