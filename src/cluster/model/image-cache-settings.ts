// The setting of the layer cache's size.
import { optionalText } from "../../api/options/option.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { machineSetting, type Setting } from "./setting.ts";

export const IMAGE_CACHE_VARIABLE = "KUBUN_IMAGE_CACHE_SIZE";
const SIZE = /^\d+(\.\d+)?([KMGT]i|[kMGT])?$/;
const EXPECTED = "must be a size such as 20Gi, or 0 for no cache";

export const imageCacheSize: Setting<string | undefined> = machineSetting<string | undefined>(
  "nodes.imageCacheSize",
  "explicit",
  {
    ...optionalText(
      "SIZE",
      `disk space for pulled layers that are kept for later clusters; 0 turns the cache off (default: $${IMAGE_CACHE_VARIABLE}, or a tenth of the disk up to 10Gi)`,
    ),
    parse(given) {
      if (given !== "" && !SIZE.test(given)) throw new Error(EXPECTED);
      return given || undefined;
    },
  },
);

/** The value of the variable, as a part of a request. @throws UsageError if it is invalid */
export function parseImageCacheVariable(given: string | undefined): { imageCacheSize?: string } {
  if (!given) return {};
  if (SIZE.test(given)) return { imageCacheSize: given };
  throw new UsageError(
    `invalid value ${JSON.stringify(given)} for ${IMAGE_CACHE_VARIABLE}: ${EXPECTED}`,
  );
}
