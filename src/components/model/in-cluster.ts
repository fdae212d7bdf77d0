// What a cluster gives a component besides the options that it decides itself.

import { logger } from "../../platform/log.ts";
import type { FeatureSpec } from "./features.ts";
import type { SpecDir } from "./paths.ts";

export interface Files {
  /** The base of relative paths. Defaults to the working directory. */
  dir?: SpecDir | undefined;
  /** Added to the name of the audit log, which replicas on one machine can't share. */
  logSuffix?: string | undefined;
}

export interface UserArguments extends Files {
  /** NAME=VALUE, as from --apiserver-arg. The flag parsers are loaded only if there are any. */
  args?: readonly string[] | undefined;
  cluster?: FeatureSpec;
  /** Defaults to the component's log. */
  warn?: (warning: string) => void;
}

export const warnAs = (component: string) => (warning: string) => logger(component).warn(warning);
