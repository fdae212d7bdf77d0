// The sources compiled ahead, from which what loads most of them starts sooner. scripts/bundle.ts
// writes it. This file is compiled at every start, so it imports none of kubun's.
import { join } from "node:path";
import type { main } from "./main.ts";

/** Whether the process that started this one has just found the bundle to be current: see `selfEnvironment`. */
export function wasBundleChecked(): boolean {
  const was = process.env.KUBUN_BUNDLE_CHECKED === String(process.ppid);
  delete process.env.KUBUN_BUNDLE_CHECKED;
  return was;
}

/** The program as it was compiled ahead. */
export function loadBundle(): typeof main {
  globalThis.kubunBundleFolder = join(import.meta.dirname, "../../dist/bundle");
  return (require(join(globalThis.kubunBundleFolder, "main.js")) as { main: typeof main }).main;
}
