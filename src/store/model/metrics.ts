// A member's histograms, under etcd's names. Per-request counters are plain fields where they are
// incremented (Mvcc.counts, MethodStats). server/metrics.ts exports both.
import { exponentialBuckets, type Histogram, MetricSet } from "../../platform/metrics.ts";
import { PeerMetrics } from "./peer-metrics.ts";

/** An apply longer than this is slow, in milliseconds; etcd's default. */
export const SLOW_APPLY = 100;

export class MemberMetrics {
  readonly #slowApply: number;
  readonly #set = new MetricSet();
  readonly walFsync = this.#seconds(
    "etcd_disk_wal_fsync_duration_seconds",
    "The latency distributions of fsync called by WAL.",
    0.001,
    14,
  );
  /** The backend is in memory, so a commit means applying a batch of entries. */
  readonly backendCommit = this.#seconds(
    "etcd_disk_backend_commit_duration_seconds",
    "The latency distributions of commit called by backend.",
    0.001,
    14,
  );
  readonly backendSnapshot = this.#seconds(
    "etcd_disk_backend_snapshot_duration_seconds",
    "The latency distribution of backend snapshots.",
    0.01,
    17,
  );
  readonly defrag = this.#seconds(
    "etcd_disk_backend_defrag_duration_seconds",
    "The latency distribution of backend defragmentation.",
    0.1,
    13,
  );
  readonly hash = this.#seconds(
    "etcd_mvcc_hash_duration_seconds",
    "The latency distribution of storage hash operation.",
    0.01,
    15,
  );
  readonly hashRev = this.#seconds(
    "etcd_mvcc_hash_rev_duration_seconds",
    "The latency distribution of storage hash by revision operation.",
    0.01,
    15,
  );
  readonly snapSave = this.#seconds(
    "etcd_debugging_snap_save_total_duration_seconds",
    "The total latency distributions of save called by snapshot.",
    0.001,
    14,
  );
  readonly snapMarshalling = this.#seconds(
    "etcd_debugging_snap_save_marshalling_duration_seconds",
    "The marshalling cost distributions of save called by snapshot.",
    0.001,
    14,
  );
  readonly snapFsync = this.#seconds(
    "etcd_snap_fsync_duration_seconds",
    "The latency distributions of fsync called by snap.",
    0.001,
    14,
  );
  /** Latencies of saving snapshots received from the leader. */
  readonly receivedSnapshots = {
    save: this.#seconds(
      "etcd_snap_db_save_total_duration_seconds",
      "The total latency distributions of v3 snapshot save",
      0.1,
      10,
    ),
    fsync: this.#seconds(
      "etcd_snap_db_fsync_duration_seconds",
      "The latency distributions of fsyncing .snap.db file",
      0.001,
      14,
    ),
  };
  readonly leaseTtl = this.#histogram(
    "etcd_debugging_lease_ttl_total",
    "Bucketed histogram of lease TTLs.",
    exponentialBuckets(1, 2, 24),
  );
  readonly peers = new PeerMetrics(this.#set);
  readonly compaction = this.#histogram(
    "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
    "Bucketed histogram of db compaction total duration.",
    exponentialBuckets(100, 2, 14),
  );
  readonly compactionPause = this.#histogram(
    "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
    "Bucketed histogram of db compaction pause duration.",
    exponentialBuckets(1, 2, 13),
  );
  slowApplies = 0;
  defragmenting = 0;
  leaderChanges = 0;
  /** 1 while a leader's snapshot is being installed. */
  installingSnapshot = 0;
  /** The number of learners promoted to voters while this member was the leader. */
  promotions = 0;
  /** The numbers of successful and failed /health checks. */
  healthSuccesses = 0;
  healthFailures = 0;
  /** Received bytes, by sending member. */
  readonly peerReceived = new Map<bigint, number>();
  #applyingSince = 0;

  constructor(slowApply = SLOW_APPLY) {
    this.#slowApply = slowApply;
  }

  addReceivedBytes(peer: bigint, bytes: number): void {
    this.peerReceived.set(peer, (this.peerReceived.get(peer) ?? 0) + bytes);
  }

  /** Marks the start of applying a batch. `now` is in milliseconds, on any clock. */
  startApply(now: number): void {
    this.#applyingSince ||= now;
  }

  /** Marks the end of applying a batch. */
  finishApply(now: number): void {
    if (this.#applyingSince === 0) return;
    const duration = now - this.#applyingSince;
    this.#applyingSince = 0;
    this.backendCommit.observe(duration / 1000);
    if (duration > this.#slowApply) this.slowApplies++;
  }

  /** Runs an operation and records its duration, even if it fails. */
  async timed<T>(histogram: Histogram, run: () => Promise<T>): Promise<T> {
    const start = performance.now();
    try {
      return await run();
    } finally {
      histogram.observe((performance.now() - start) / 1000);
    }
  }

  text(): string {
    return this.#set.text();
  }

  #seconds(name: string, help: string, start: number, count: number): Histogram {
    return this.#histogram(name, help, exponentialBuckets(start, 2, count));
  }

  #histogram(name: string, help: string, bounds: readonly number[]): Histogram {
    const histogram = this.#set.histogram(name, help, bounds);
    // Export the series before its first observation.
    histogram.observe(0, {}, 0);
    return histogram;
  }
}
