// kube-proxy's flags for the kernel's connection tracking. Unlike upstream, it changes only the
// settings of the whole machine that a flag names.
import { bool, duration, integer, type Option } from "../api/options/option.ts";
import type { Settings } from "../api/options/settings.ts";

/** Upstream's defaults, for the one of the two flags that is not set. */
const MAX_PER_CORE = 32_768;
const MIN_ENTRIES = 131_072;
const ENTRIES_PER_BUCKET = 4;
/**
 * Upstream's default, in milliseconds. With the kernel's minute, NAT would forget a client that has
 * closed its sending side and still waits for the reply.
 */
const CLOSE_WAIT = 3_600_000;

/** Bounds the memory of the table on a machine with many CPUs (kubernetes#137002). */
const MAX_SCALED_ENTRIES = 1_048_576;

const size = (help: string): Option<number | undefined> => ({
  ...integer("N", 0, help, [0, 2 ** 31 - 1]),
  fallback: undefined,
});

const timeout = (what: string): Option<number> =>
  duration(0, `conntrack timeout of ${what}; 0 leaves it unchanged`);

const closeWaitOption: Option<number | undefined> = {
  ...duration(
    0,
    "conntrack timeout of TCP connections in CLOSE_WAIT; 0 leaves it unchanged (default: 1h for the connections of pods and Services)",
  ),
  fallback: undefined,
};

export const conntrackOptions = {
  conntrackMaxPerCore: size(
    `conntrack entries per CPU; 0 leaves the limit unchanged (default: ${MAX_PER_CORE} with --conntrack-min, otherwise 0)`,
  ),
  conntrackMin: size(
    `minimum limit of conntrack entries, with --conntrack-max-per-core (default: ${MIN_ENTRIES})`,
  ),
  conntrackTcpTimeoutEstablished: timeout("idle TCP connections"),
  conntrackTcpTimeoutCloseWait: closeWaitOption,
  conntrackTcpBeLiberal: bool(false, "do not treat TCP packets outside the window as invalid"),
  conntrackUdpTimeout: timeout("UDP flows without a reply"),
  conntrackUdpTimeoutStream: timeout("UDP flows with replies"),
};

export type ConntrackSettings = Settings<typeof conntrackOptions>;

function maxEntries(
  { conntrackMaxPerCore: perCore, conntrackMin: min }: ConntrackSettings,
  cpus: number,
): number {
  if (perCore === 0 || (perCore === undefined && min === undefined)) return 0;
  const scaled = Math.min((perCore ?? MAX_PER_CORE) * cpus, MAX_SCALED_ENTRIES);
  return Math.max(scaled, min ?? MIN_ENTRIES);
}

/**
 * The seconds by TCP state for the cluster's own connections. Undefined if the machine's apply. The
 * kernel copies the other states' once, which may be before the sysctls are set.
 */
export function ownTimeouts(settings: ConntrackSettings): Record<string, number> | undefined {
  if (settings.conntrackTcpTimeoutCloseWait !== undefined) return undefined;
  const established = Math.floor(settings.conntrackTcpTimeoutEstablished / 1000);
  return { close_wait: CLOSE_WAIT / 1000, ...(established > 0 && { established }) };
}

export interface ConntrackFacts {
  cpus: number;
  /** The current size of the kernel's hash table, which is only ever raised. */
  buckets: number;
  /** Whether the proxy translates addresses, and the kernel cannot apply `ownTimeouts`. */
  lacksOwnTimeouts: boolean;
}

export function conntrackSysctls(
  settings: ConntrackSettings,
  { cpus, buckets, lacksOwnTimeouts }: ConntrackFacts,
): Record<string, string> {
  const max = maxEntries(settings, cpus);
  const wantedBuckets = Math.floor(max / ENTRIES_PER_BUCKET);
  const closeWait = settings.conntrackTcpTimeoutCloseWait ?? (lacksOwnTimeouts ? CLOSE_WAIT : 0);
  const values = {
    max,
    buckets: wantedBuckets > buckets ? wantedBuckets : 0,
    tcp_timeout_established: settings.conntrackTcpTimeoutEstablished / 1000,
    tcp_timeout_close_wait: closeWait / 1000,
    tcp_be_liberal: Number(settings.conntrackTcpBeLiberal),
    udp_timeout: settings.conntrackUdpTimeout / 1000,
    udp_timeout_stream: settings.conntrackUdpTimeoutStream / 1000,
  };
  return Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => value >= 1)
      .map(([name, value]) => [`net/netfilter/nf_conntrack_${name}`, String(Math.floor(value))]),
  );
}
