// Whether the machine's clock fits a cluster's certificates. One that is wrong
// shows as errors of TLS everywhere, which nobody takes for a matter of time.
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { launcher } from "../../platform/program.ts";

export interface Validity {
  /** Milliseconds since the epoch. */
  from: number;
  to: number;
}

const day = (ms: number) => new Date(ms).toISOString().slice(0, 16).replace("T", " ");

/** What is wrong, in words; undefined where the clock lies within all of them. The first is the authority's, which is not renewed. */
export function clockProblem(now: number, validities: readonly Validity[]): string | undefined {
  const from = Math.max(...validities.map((v) => v.from));
  if (now < from)
    return `this machine's clock says ${day(now)} UTC, and the cluster's certificates are valid from ${day(from)} on: set the clock, such as by 'timedatectl set-ntp true'`;
  const end = validities[0]?.to;
  if (end !== undefined && now > end)
    return `this machine's clock says ${day(now)} UTC, and the cluster's CA expired at ${day(end)}: set the clock, or make another cluster`;
  return undefined;
}

/** When the certificates of a folder are valid, its authority's first. One that can't be read is made anew by the next start. */
export function validitiesOf(dir: string): Validity[] {
  if (!existsSync(join(dir, "ca.crt"))) return [];
  const files = readdirSync(dir).filter((f) => f.endsWith(".crt") && f !== "ca.crt");
  return ["ca.crt", ...files].flatMap((file) => {
    try {
      const { validFrom, validTo } = new X509Certificate(readFileSync(join(dir, file)));
      return [{ from: Date.parse(validFrom), to: Date.parse(validTo) }];
    } catch {
      // Empty after a power cut.
      return [];
    }
  });
}

/** When this copy of kubun was written: no later moment can lie before it. */
export const ownAge = (): number => statSync(launcher()).mtimeMs;

const DAY = 86_400_000;

/** What a clock that is far behind means, in words: certificates made now end by it, and not by the right one. */
export function clockBehind(now: number, written: number): string | undefined {
  if (now > written - DAY) return undefined;
  return `this machine's clock says ${day(now)} UTC, before this copy of kubun was written: set it, and then start again, or certificates expire too early`;
}
