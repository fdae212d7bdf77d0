import type { Clock } from "../../platform/time/clock.ts";
import type { ValueCompressor } from "../mvcc/compressor.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import type { StoreSettings } from "./settings.ts";

export interface MemberOptions extends ClusterOptions {
  /** Created if it does not exist. */
  dataDir: string;
  /** Where the write-ahead log is; in `dataDir` by default. */
  walDir?: string;
  /** Bytes of a WAL segment. Default 16 MiB. */
  segmentBytes?: number;
  /** Compresses the values in memory. The default uses zstd. */
  compressor?: ValueCompressor;
  /** The clock of elections, leases and timeouts. Default: the machine's. */
  clock?: Clock;
}

/** The options with every default filled in. */
export type ResolvedMemberOptions = MemberOptions & StoreSettings;
