// The pure model of injected network faults: partitions and traffic shaping. Hosts are indexes, and
// 0 is the first node.
import { join } from "node:path";
import type { NftBase } from "../../../network/table.ts";

/** Traffic shaping for a host's outgoing packets. */
export interface Shaping {
  /** Delay and jitter are in milliseconds. */
  delay?: number;
  jitter?: number;
  /** Packet loss in percent. */
  loss?: number;
  /** Bits per second. */
  rate?: number;
}

export interface Faults {
  /** Pairs of hosts. Packets from the first to the second are dropped. */
  cuts: [from: number, to: number][];
  shaped: Record<number, Shaping>;
}

/** The file that stores the active faults. It exists only while there are any. */
export const faultsFile = ({ runDir }: { runDir: string }) => join(runDir, "faults.json");

export const noFaults: Faults = { cuts: [], shaped: {} };
export const hasNoFaults = ({ cuts, shaped }: Faults): boolean =>
  cuts.length === 0 && Object.keys(shaped).length === 0;

const includes = (cuts: Faults["cuts"], from: number, to: number) =>
  cuts.some(([a, b]) => a === from && b === to);

/** Partitions two groups of hosts. `oneWay` lets the second group's packets through. */
export function partition(
  faults: Faults,
  from: readonly number[],
  to: readonly number[],
  oneWay: boolean,
): Faults {
  const cuts = [...faults.cuts];
  const pairs = from.flatMap((a) => to.filter((b) => b !== a).map((b): [number, number] => [a, b]));
  for (const [a, b] of [
    ...pairs,
    ...(oneWay ? [] : pairs.map(([a, b]): [number, number] => [b, a])),
  ])
    if (!includes(cuts, a, b)) cuts.push([a, b]);
  return { ...faults, cuts };
}

/** Replaces the shaping of these hosts. */
export function withShaping(faults: Faults, hosts: readonly number[], shaping: Shaping): Faults {
  return {
    ...faults,
    shaped: { ...faults.shaped, ...Object.fromEntries(hosts.map((h) => [h, shaping])) },
  };
}

/** Drops a removed host's faults, because its index may be reused. */
export function withoutHost({ cuts, shaped }: Faults, host: number): Faults {
  const { [host]: _, ...others } = shaped;
  return { cuts: cuts.filter((c) => !c.includes(host)), shaped: others };
}

/**
 * The nftables chains for the hosts' bridge.
 * @param linkOf returns the bridge's end of a host's veth pair
 * @param own the host that has the bridge, and so no such link
 */
export function faultChains(
  { cuts, shaped }: Faults,
  linkOf: (host: number) => string,
  own = 0,
): NftBase {
  const from = (host: number) => (host === own ? "" : `iifname "${linkOf(host)}" `);
  const to = (host: number) => (host === own ? "" : `oifname "${linkOf(host)}" `);
  const partitionRules = (matches: (a: number, b: number) => boolean) =>
    cuts.filter(([a, b]) => matches(a, b)).map(([a, b]) => `${from(a)}${to(b)}drop`);
  const lossy = Object.entries(shaped).flatMap(([host, { loss = 0 }]) =>
    loss > 0 ? [{ host: Number(host), loss }] : [],
  );
  // The random number has 32 bits, so 100% needs an unconditional rule.
  const randomMatch = (loss: number) =>
    loss >= 100 ? "" : `meta random < ${Math.max(1, Math.floor((loss / 100) * 2 ** 32))} `;
  const lossRules = (matches: (host: number) => boolean) =>
    lossy
      .filter(({ host }) => matches(host))
      .map(({ host, loss }) => `${from(host)}${randomMatch(loss)}drop`);
  return {
    chains: [
      // Matches all traffic from the namespaces.
      {
        name: "from-hosts",
        hook: "filter hook prerouting priority filter",
        rules: lossRules((host) => host !== own),
      },
      {
        name: "between-hosts",
        hook: "filter hook forward priority filter",
        rules: partitionRules((a, b) => a !== own && b !== own),
      },
      {
        name: "to-machine",
        hook: "filter hook input priority filter",
        rules: partitionRules((_, b) => b === own),
      },
      {
        name: "from-machine",
        hook: "filter hook output priority filter",
        rules: [...partitionRules((a) => a === own), ...lossRules((host) => host === own)],
      },
    ],
  };
}

/** `tc` commands that add delay or limit the rate. The link must have its default qdisc. */
export function qdiscCommands(
  link: string,
  { delay = 0, jitter = 0, rate = 0 }: Shaping,
): string[] {
  // The limit fits the packets in flight at 10 Gbit/s.
  if (delay > 0)
    return [
      `qdisc add dev ${link} root netem limit 1000000 delay ${delay}ms${jitter > 0 ? ` ${jitter}ms` : ""}${rate > 0 ? ` rate ${rate}bit` : ""}`,
    ];
  // More kernels have tbf than netem.
  return rate > 0
    ? [
        `qdisc add dev ${link} root tbf rate ${rate}bit burst ${Math.max(32_000, Math.ceil(rate / 800))} latency 50ms`,
      ]
    : [];
}

const units = [
  [1e9, "gbit"],
  [1e6, "mbit"],
  [1e3, "kbit"],
  [1, "bit"],
] as const;

/** Formats a rate as tc does: "10mbit". */
export function formatRate(rate: number): string {
  const [size, unit] = units.find(
    ([n]) => rate >= n && (rate / n) * 1000 === Math.round((rate / n) * 1000),
  ) ?? [1, "bit"];
  return `${rate / size}${unit}`;
}

/** Describes the faults that affect a host. */
export function describeFaults(
  { cuts, shaped }: Faults,
  host: number,
  names: (host: number) => string,
): string[] {
  const others = [...new Set(cuts.flatMap(([a, b]) => (a === host ? [b] : b === host ? [a] : [])))];
  const both = others.filter((o) => includes(cuts, host, o) && includes(cuts, o, host));
  const phrase = (what: string, hosts: number[]) =>
    hosts.length > 0 ? [`${what} ${hosts.map(names).join(", ")}`] : [];
  const { delay = 0, jitter = 0, loss = 0, rate = 0 } = shaped[host] ?? {};
  return [
    ...phrase("cut off from", both),
    ...phrase(
      "can't send to",
      others.filter((o) => includes(cuts, host, o) && !both.includes(o)),
    ),
    ...phrase(
      "hears nothing of",
      others.filter((o) => includes(cuts, o, host) && !both.includes(o)),
    ),
    ...(delay > 0 ? [`delay ${delay}ms${jitter > 0 ? ` ${jitter}ms` : ""}`] : []),
    ...(loss > 0 ? [`loss ${loss}%`] : []),
    ...(rate > 0 ? [`rate ${formatRate(rate)}`] : []),
  ];
}
