// Upstream's own programs, where this machine has them.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Need } from "../../../src/testing/needs.ts";
import { condaDirectory } from "./conda-forge.ts";
import { isDeclared } from "./peer-cache.ts";

/** A directory with kube-apiserver, kube-scheduler, kube-controller-manager and kubelet. */
const directory = process.env.KUBUN_UPSTREAM || join(condaDirectory("upstream"), "bin");

export const upstream = (program: string): string => join(directory, program);

export const upstreamProgram = (program: string): Need => [
  `${program} of the peer upstream, or in the directory KUBUN_UPSTREAM`,
  isDeclared("upstream") && existsSync(upstream(program)),
];

/** Kernel parameters of the whole machine that upstream's kubelet sets, and leaves. */
const tuned = ["kernel/panic", "kernel/panic_on_oops", "vm/overcommit_memory"].map(
  (name) => `/proc/sys/${name}`,
);

/** Remembers them, and puts them back in the end. */
export function keepKernelParameters(): Disposable {
  const before = tuned.map((file) => [file, readFileSync(file, "utf8")] as const);
  return {
    [Symbol.dispose]() {
      for (const [file, value] of before) writeFileSync(file, value);
    },
  };
}
