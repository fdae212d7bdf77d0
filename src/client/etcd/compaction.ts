/** etcd's default space quota, in bytes. */
export const DEFAULT_QUOTA: number = 2 * 2 ** 30;

/**
 * Whether to compact before the periodic round: when the database has grown halfway from its size
 * after the last compaction to its quota. All are bytes.
 */
export const isCompactionDue = (used: number, baseline: number, quota: number): boolean =>
  used > (baseline + quota) / 2;
