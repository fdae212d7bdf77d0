import { basename, dirname, resolve } from "node:path";
import { readTextFile } from "../../../platform/text-file.ts";
import { watchDirectory } from "../../../platform/watch-directory.ts";
import { parseResources } from "./file.ts";
import type { Resources } from "./resources.ts";

export interface ResourceSource {
  /** Resolves with the initial resources, and calls `changed` for each update. */
  open(changed: (resources: Resources) => void): Promise<Resources>;
  /** Returns an error message if the resources may be outdated. */
  syncError(): string | undefined;
  close(): Promise<void>;
}

/**
 * Milliseconds to wait after a change before reloading the file, because editors write a file in
 * several steps.
 */
const DEBOUNCE = 100;

/** Reads resources from a file, and reloads it on changes. */
export class FileSource implements ResourceSource {
  readonly #path: string;
  #watcher: ReturnType<typeof watchDirectory> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #error: string | undefined;

  constructor(path: string) {
    this.#path = resolve(path);
  }

  async open(changed: (resources: Resources) => void): Promise<Resources> {
    const read = () => parseResources(readTextFile(this.#path));
    const first = read();
    this.#watcher = watchDirectory(dirname(this.#path), (name) => {
      if (name !== null && name !== basename(this.#path)) return;
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => {
        try {
          changed(read());
          this.#error = undefined;
        } catch (error) {
          // The previous configuration stays in effect.
          this.#error = `${this.#path}: ${(error as Error).message}`;
        }
      }, DEBOUNCE);
    });
    return first;
  }

  syncError(): string | undefined {
    return this.#error;
  }

  async close(): Promise<void> {
    clearTimeout(this.#timer);
    this.#watcher?.close();
  }
}
