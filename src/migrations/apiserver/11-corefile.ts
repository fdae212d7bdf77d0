// Corrects the Corefile where an earlier release served a line that is now invalid. The DNS server
// refuses to start with the rest, such as a lookaround or a negative TTL.
import type * as core from "../../api/gen/core/v1.ts";
import type { ObjectMigration } from "./step.ts";

/** 0.8.0 ignored the argument of `lameduck`, and 0.9.0 that of `reload` in `hosts`. */
const INTERVAL =
  /^((?:[^#\n]*\{)?[ \t]*(lameduck|reload))(?:[ \t]+([^\s#{}"]+))?(?=[ \t]*(?:[#}\r]|$))/gm;
const DURATION = /^\+?(0|((\d+(\.\d*)?|\.\d+)(ns|[uµμ]s|ms|s|m|h))+)$/;

function correctedInterval(line: string, start: string, name: string, value = ""): string {
  if (DURATION.test(value)) return line;
  if (/^\d+(\.\d+)?$/.test(value)) return `${start} ${value}s`;
  if (name === "lameduck") return `${start} 0s`;
  return value === "" ? line : `${start} 5s`;
}

/** Up to 0.8.0, a range whose ends were swapped gave every record the second one. */
const TTL_RANGE = /^([ \t]*rewrite[ \t]+(?:\w+[ \t]+)?ttl[ \t][^#\n]*[ \t])(\d+)-(\d+)(?!\S)/gim;

const corrected = (text: string): string =>
  text
    .replace(INTERVAL, correctedInterval)
    .replace(TTL_RANGE, (line, start, min, max) =>
      Number(min) > Number(max) ? start + max : line,
    );

const FORMAT = 11;

/** The data of the ConfigMap as a start leaves it. The Corefile can import the other keys. */
export const convertedCorefiles = (
  data: Record<string, string>,
  format = 0,
): Record<string, string> =>
  format < FORMAT
    ? Object.fromEntries(Object.entries(data).map(([key, text]) => [key, corrected(text)]))
    : data;

export const corefile: ObjectMigration = {
  format: FORMAT,
  run: (objects) =>
    objects.update<core.ConfigMap>(
      "configmaps/kube-system/coredns",
      ({ data, ...configMap }) => data && { ...configMap, data: convertedCorefiles(data) },
    ),
};
