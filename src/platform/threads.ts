// The entry points of worker threads.
import { existsSync } from "node:fs";
import { entryFile, isExecutable, ownBuild } from "./program.ts";
import type { Thread, ThreadOptions } from "./runtime/model/processes.ts";
import { runtime } from "./runtime/runtime.ts";

export type { Thread };

/** Relative to src/. The builds have each as an entry point. */
export const threadFiles = [
  "apiserver/worker.ts",
  "calico/bfd/worker.ts",
  "dns/udp/worker.ts",
  "flannel/udp/worker.ts",
  "kubelet/volumes/ownership-worker.ts",
  "network/relay/worker.ts",
  "runtime/images/worker.ts",
] as const;

/** False in the bundle or the executable of a program that imports kubun, which lacks those files. */
export const canStartThreads: boolean = isExecutable ? ownBuild !== undefined : hasThreadFiles();

function hasThreadFiles(): boolean {
  try {
    return existsSync(entryFile(threadFiles[0]));
  } catch {
    // An edge function on Deno may read no file.
    return false;
  }
}

export const startThread = (file: (typeof threadFiles)[number], options: ThreadOptions): Thread =>
  runtime.startThread(isExecutable ? `./${file}` : entryFile(file), options);
