import { join } from "node:path";
import type { Clock } from "../../platform/time/clock.ts";
import type { ValueCompressor } from "../mvcc/compressor.ts";
import type { Disk } from "../mvcc/spilled.ts";
import type { ClusterOptions } from "./cluster-options.ts";
import type { StoreSettings } from "./settings.ts";

export interface MemberOptions extends ClusterOptions {
  /** Created if it does not exist. */
  dataDir: string;
  /** Where the write-ahead log is; in `dataDir` by default. */
  walDir?: string;
  /** Bytes of a WAL segment. Default 16 MiB. */
  segmentBytes?: number;
  /** Returns the compressor of the values. The default uses zstd. */
  compressor?: (disk: Disk) => ValueCompressor;
  /** The clock of elections, leases and timeouts. Default: the machine's. */
  clock?: Clock;
}

/** The options with every default filled in. */
export type ResolvedMemberOptions = MemberOptions & StoreSettings;

export const walDirOf = ({ dataDir, walDir }: MemberOptions): string =>
  walDir ?? join(dataDir, "wal");
