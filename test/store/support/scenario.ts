// The fixture of the fault tests: a cluster with load and watchers.
import { allServing, leaderOf } from "./checks.ts";
import { type ClusterOptions, type Kind, type Member, StoreCluster } from "./cluster.ts";
import { Compaction, listing } from "./compaction.ts";
import { Load, PREFIX } from "./load.ts";
import { Watcher } from "./watcher.ts";

/**
 * The store under test. Running against etcd shows that the tests require nothing that etcd doesn't
 * do.
 */
export const kind = (process.env.KUBUN_STORE_KIND ?? "kubun") as Kind;

export const timing = ["--heartbeat-interval", "50", "--election-timeout", "500"];

/** Flags that make lagging members need snapshots. etcd 3.4 always keeps 5,000 entries. */
export const smallLog = [
  "--snapshot-count",
  "60",
  ...(kind === "kubun" ? ["--snapshot-catchup-entries", "30"] : []),
];

export interface Scenario {
  cluster: StoreCluster;
  load: Load;
  /** One watch that moves between members, and one that is pinned. */
  watchers: Watcher[];
}

export interface CompactedScenario extends Scenario {
  /** Clients that compact continuously. */
  compaction: Compaction;
}

export const others = (cluster: StoreCluster, m: Member) => cluster.members.filter((o) => o !== m);

/** Resolves with the leader that these have elected among them. */
export const elected = (cluster: StoreCluster, among: Member[]) => leaderOf(cluster, among);

/** Returns factories for scenarios, and a function that disposes of them all. */
export function scenarios() {
  const open: AsyncDisposable[] = [];
  const scenario = async (
    options: Partial<ClusterOptions>,
    watchAt: readonly number[],
    compacting: boolean,
  ): Promise<Scenario> => {
    const cluster = await StoreCluster.create({
      kind,
      ...options,
      flags: [...timing, ...(options.flags ?? [])],
    });
    open.push(cluster);
    await allServing(cluster);
    const load = new Load(cluster.endpoints);
    const pinned = watchAt.map((i) => cluster.endpoints[i]!);
    const compacted = compacting ? listing(load) : undefined;
    const watchers = [
      new Watcher(cluster.endpoints, PREFIX, { compacted }),
      new Watcher(pinned, PREFIX, { compacted }),
    ];
    open.push({
      async [Symbol.asyncDispose]() {
        await load.stop().catch(() => undefined);
        for (const w of watchers) await w.stop();
      },
    });
    await load.progress(50);
    return { cluster, load, watchers };
  };
  return {
    /** @param watchAt the members that the pinned watch uses, in order */
    scenario: (options: Partial<ClusterOptions> = {}, watchAt = [0]) =>
      scenario(options, watchAt, false),
    /** A scenario with continuous compaction. */
    async compactedScenario(options: Partial<ClusterOptions> = {}): Promise<CompactedScenario> {
      const created = await scenario(options, [0], true);
      const compaction = new Compaction(created.cluster, created.load);
      open.push(compaction);
      return { ...created, compaction };
    },
    async end(): Promise<void> {
      for (const o of open.splice(0).reverse()) await o[Symbol.asyncDispose]();
    },
  };
}
