// Converts a pod's bandwidth annotations to a token bucket filter on each end of its veth pair.
import { toValue } from "../../api/quantity.ts";

const PREFIX = "qos.projectcalico.org/";
const directions = ["ingress", "egress"] as const;

/** A token bucket. `rate` is in bits per second, and `burst` is in bits. */
export interface Limit {
  rate: number;
  burst: number;
}

export type Limits = Partial<Record<(typeof directions)[number], Limit>>;

const [MIN_BITS, MAX_RATE] = [1e3, 1e15];
/**
 * The burst limits in bits. A bucket smaller than a packet would drop every packet of that size.
 */
const [MIN_BURST, MAX_BURST] = [8 * 9216, 8 * (2 ** 32 - 1)];

const supported = new Set(
  directions.flatMap((direction) => [
    `${PREFIX}${direction}Bandwidth`,
    `${PREFIX}${direction}Burst`,
  ]),
);

/** Throws an Error that names an annotation that is invalid or not supported. */
export function parseBandwidthLimits(annotations: Readonly<Record<string, string>>): Limits {
  const other = Object.keys(annotations).find(
    (name) => name.startsWith(PREFIX) && !supported.has(name),
  );
  if (other) throw new Error(`annotation ${other} is not supported`);
  const bits = (name: string, max: number): number | undefined => {
    const text = annotations[name];
    if (text === undefined) return undefined;
    let value: number;
    try {
      value = toValue(text);
    } catch (cause) {
      throw new Error(`annotation ${name}: ${JSON.stringify(text)} is not a quantity`, { cause });
    }
    if (value < MIN_BITS || value > max)
      throw new Error(`annotation ${name}: ${text} is not between ${MIN_BITS} and ${max}`);
    return value;
  };
  const limits: Limits = {};
  for (const direction of directions) {
    const rate = bits(`${PREFIX}${direction}Bandwidth`, MAX_RATE);
    if (rate === undefined) continue;
    const burst = bits(`${PREFIX}${direction}Burst`, MAX_BURST) ?? rate / 10;
    limits[direction] = { rate, burst: Math.min(Math.max(burst, MIN_BURST), MAX_BURST) };
  }
  return limits;
}

/** Returns the tc command that limits an interface's egress. */
export const tbfCommand = (link: string, { rate, burst }: Limit): string =>
  `qdisc replace dev ${link} root tbf rate ${rate}bit burst ${Math.floor(burst / 8)}b latency 25ms`;
