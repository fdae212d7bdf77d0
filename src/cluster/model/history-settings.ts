// The setting of the object history.
import { type Option, text } from "../../api/options/option.ts";
import { toBytes } from "../../api/quantity.ts";
import { rmSync } from "../../platform/file-system.ts";
import { clusterSetting, type Setting } from "./setting.ts";

/** The history's subdirectory in each control plane's directory. */
export const HISTORY_DIR = "history";

const size: Option<string> = {
  ...text(
    "SIZE",
    "64Mi",
    "disk space for the changes that 'kubun history' shows; 0 deletes them and records none",
  ),
  parse(given) {
    const isSize =
      given === "0" || (/^\d{1,12}([KMG]i|[kMG])?$/.test(given) && toBytes(given) >= 2 ** 20);
    if (!isSize) throw new Error('must be 0, or a size of at least 1Mi such as "500Mi"');
    return given;
  },
};

export const historySize: Setting<string> = clusterSetting(
  "apiServer.historySize",
  "restart",
  size,
);

/** Returns the API server's history options. If history is disabled, deletes the existing one. */
export function historyOptions(
  spec: { historySize?: string },
  dir: string | undefined,
): { dir: string; maxBytes: number } | undefined {
  const maxBytes = toBytes(spec.historySize ?? size.fallback);
  if (dir !== undefined && maxBytes === 0) rmSync(dir, { recursive: true, force: true });
  return dir !== undefined && maxBytes > 0 ? { dir, maxBytes } : undefined;
}
