// A member's flags, with etcd's defaults.
import { bool, duration, integer, type Option, text } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { DEFAULT_CATCH_UP_ENTRIES } from "../consensus/replay.ts";
import { SLOW_APPLY } from "../model/metrics.ts";
import { MAX_TXN_OPS } from "../mvcc/check.ts";

const MIB = 1024 * 1024;
const UNLIMITED = Number.MAX_SAFE_INTEGER;

/**
 * Overrides an option's command-line flag name, for options whose property name differs from etcd's
 * flag.
 */
const withFlag = <T>(flag: string, option: Option<T>): Option<T> => ({ ...option, flag });

const quota = integer(
  "BYTES",
  0,
  "database size in bytes above which writes are rejected; 0 means 2 GiB",
  [-1, UNLIMITED],
);

export const storeOptions = {
  name: text("NAME", "default", "name of this member"),
  initialClusterToken: text(
    "TOKEN",
    "etcd-cluster",
    "token that distinguishes clusters with the same URLs",
  ),
  strictReconfigCheck: bool(true, "reject membership changes that could lose quorum"),
  forceNewCluster: bool(false, "start a new single-member cluster from this member's data"),
  heartbeatInterval: integer(
    "MS",
    100,
    "milliseconds between Raft heartbeats",
    [-1_000_000, 1_000_000],
  ),
  electionTimeout: integer(
    "MS",
    1000,
    "milliseconds without a heartbeat before an election starts",
    [-1_000_000, 1_000_000],
  ),
  leaseReads: bool(
    false,
    "serve linearizable reads from the leader's lease, without a quorum round trip for each",
  ),
  maxLearners: integer("N", 1, "maximum number of learners (non-voting members)", [1, 1000]),
  corruptCheckTime: duration(
    0,
    "interval between corruption checks, in which the leader compares the members' data; 0 disables them",
  ),
  /** As in etcd, a negative quota disables it. */
  quotaBackendBytes: {
    ...quota,
    parse: (s: string) => (quota.parse(s) < 0 ? UNLIMITED : quota.parse(s)),
  },
  snapshotCount: integer(
    "N",
    10_000,
    "minimum number of log entries between snapshots, unless they reach 64 MiB",
    [1, UNLIMITED],
  ),
  catchUpEntries: withFlag(
    "snapshot-catchup-entries",
    integer(
      "N",
      DEFAULT_CATCH_UP_ENTRIES,
      "number of log entries kept for slow followers to catch up",
      [1, 1_000_000],
    ),
  ),
  maxRequestBytes: integer("BYTES", 1.5 * MIB, "maximum size of a client request in bytes", [
    1,
    1024 * MIB,
  ]),
  maxTxnOps: integer(
    "N",
    MAX_TXN_OPS,
    "maximum number of operations in a transaction",
    [1, 1_000_000],
  ),
  slowApply: withFlag(
    "warning-apply-duration",
    duration(SLOW_APPLY, "duration above which an apply counts as slow"),
  ),
  warningUnaryRequestDuration: duration(
    0,
    "duration above which a request is logged, which implies --metrics=extensive; 0 logs none",
  ),
  compactionBatchLimit: integer(
    "N",
    0,
    "revisions that a compaction frees in one batch; 0 frees as many as 5 ms allow",
  ),
  compactionSleepInterval: duration(0, "pause between those batches"),
  progressInterval: withFlag(
    "watch-progress-notify-interval",
    duration(600_000, "interval between progress notifications to idle watches that request them"),
  ),
  unsafeNoFsync: bool(
    false,
    "disable fsync; faster, but a machine crash loses acknowledged writes",
  ),
  gateway: withFlag("enable-grpc-gateway", bool(true, "serve the JSON gRPC gateway at /v3/")),
};

export type StoreSettings = Settings<typeof storeOptions>;
