// What the command passes to its part inside the sandbox.
import type { SpecSet } from "./sets.ts";

/** Specs write below these on their nodes, so the sandbox has empty ones. */
export const PRIVATE_DIRECTORIES: readonly string[] = ["/tmp", "/mnt", "/var/lib", "/var/log"];

export interface Plan {
  set: SpecSet;
  suite: string;
  images: string;
  /** What to apply before the specs run. */
  manifests: string | undefined;
  /** Where the report and the logs stay. */
  out: string;
  /** A temporary directory. */
  dir: string;
  program: string;
  /** Those of `kubun up`. */
  flags: readonly string[];
  isKind: boolean;
  focus: string | undefined;
  /** A Go duration, after which the remaining specs are left out. */
  sample: string | undefined;
  procs: string;
}
