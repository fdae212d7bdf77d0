// The entry points of worker threads.
import { isExecutable, sourceFile } from "./program.ts";

/** Relative to src/. The build embeds them in the executable. */
export const threadFiles = [
  "apiserver/worker.ts",
  "calico/bfd/worker.ts",
  "dns/udp/worker.ts",
  "flannel/udp/worker.ts",
  "kubelet/volumes/ownership-worker.ts",
  "network/relay/worker.ts",
  "runtime/images/worker.ts",
] as const;

/** The path to pass to `new Worker`. */
export const threadFile = (name: (typeof threadFiles)[number]): string =>
  isExecutable ? `./${name}` : sourceFile(name);
