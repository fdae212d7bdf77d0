import type * as coreV1 from "../api/gen/core/v1.ts";
import { ConfigError } from "./config-error.ts";
import { expand } from "./expand.ts";

/** PATH_MAX. */
const MAX_SUB_PATH = 4096;

/**
 * Returns a volume mount's subPath or its expanded subPathExpr, or "" without either. Throws
 * ConfigError if it could leave the volume.
 */
export function subPathOf(mount: coreV1.VolumeMount, env: ReadonlyMap<string, string>): string {
  const lookUp = (name: string): string => {
    const value = env.get(name);
    if (value === undefined)
      throw new ConfigError(
        `failed to expand subPathExpr: missing value for ${JSON.stringify(name)}`,
      );
    return value;
  };
  const subPath = mount.subPathExpr ? expand(mount.subPathExpr, lookUp) : (mount.subPath ?? "");
  if (subPath.length > MAX_SUB_PATH)
    throw new ConfigError(`subPath must be no more than ${MAX_SUB_PATH} characters`);
  if (subPath.startsWith("/"))
    throw new ConfigError(`error SubPath \`${subPath}\` must not be an absolute path`);
  if (subPath.split("/").includes(".."))
    throw new ConfigError(`unable to provision SubPath \`${subPath}\`: must not contain '..'`);
  return subPath;
}
