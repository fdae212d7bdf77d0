// Simulates weeks in which hosts start, crash, lose etcd and sleep past their lease's expiry, and
// administrators delete keys. Each seed is one history.
import { expect, test } from "bun:test";
import { formatNetwork } from "../../api/rules/ip.ts";
import { type StoreClient, StoreError, type Watch } from "../../client/etcd/store-client.ts";
import { setLogWriter } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryStore } from "../../store/memory.ts";
import { Random } from "../../store/raft/sim/random.ts";
import { EtcdSubnetManager } from "./etcd.ts";
import { host, PREFIX, put, remove, subnets } from "./testing.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const HOSTS = 5;

/** A connection to etcd that can break and recover. Watches then resume. */
class Connection {
  #broken = false;
  readonly #resume = new Set<() => void>();
  readonly client: StoreClient;

  constructor(store: MemoryStore) {
    const over = <A extends unknown[], R>(call: (...args: A) => Promise<R>) => {
      return async (...args: A): Promise<R> => {
        if (this.#broken) throw new StoreError("unavailable", "connection refused");
        return call(...args);
      };
    };
    this.client = {
      range: over((key, options) => store.range(key, options)),
      txn: over((compare, success, failure) => store.txn(compare, success, failure)),
      leaseGrant: over((ttl, id) => store.leaseGrant(ttl, id)),
      leaseKeepAlive: over((id) => store.leaseKeepAlive(id)),
      leaseRevoke: over((id) => store.leaseRevoke(id)),
      compact: over((revision) => store.compact(revision)),
      status: over(() => store.status()),
      close: async () => {},
      watch: (key, options, handler) => {
        let next = options.startRevision!;
        let current: Watch | undefined;
        const open = () => {
          current?.cancel();
          const inner = store.watch(
            key,
            { ...options, startRevision: next },
            {
              events: (events, revision) => {
                if (this.#broken || current !== inner) return;
                next = revision + 1;
                handler.events(events, revision);
              },
              closed: (reason) =>
                reason.compacted !== undefined && current === inner && handler.closed(reason),
            },
          );
          current = inner;
        };
        open();
        this.#resume.add(open);
        const cancel = () => {
          this.#resume.delete(open);
          current?.cancel();
          current = undefined;
        };
        return { requestProgress() {}, hasImmediateProgress: true, cancel };
      },
    };
  }

  set broken(broken: boolean) {
    if (this.#broken === broken) return;
    this.#broken = broken;
    if (!broken) for (const resume of this.#resume) resume();
  }
}

interface Host {
  line: Connection;
  stop: AbortController;
  /** The host's subnet, and the other subnets that it knows. */
  subnet?: string;
  others?: string[];
}

/** Like the daemon, acquires a new lease after losing one. */
async function runHost(
  self: Host,
  n: number,
  clock: SimulatedClock,
  random: () => number,
): Promise<void> {
  const { signal } = self.stop;
  const manager = new EtcdSubnetManager({ store: self.line.client, clock, random });
  while (!signal.aborted) {
    try {
      const own = await manager.acquireLease(await manager.networkConfig(signal), host(n), signal);
      self.subnet = formatNetwork(own.ipv4!);
      await manager.watchLeases(
        own,
        (others) => (self.others = others.map((l) => formatNetwork(l.ipv4!))),
        signal,
      );
    } catch (error) {
      if (!signal.aborted && (error as Error).name !== "LeaseLostError") throw error;
    }
    self.subnet = undefined;
  }
}

async function history(seed: number): Promise<void> {
  const random = new Random(seed);
  const clock = new SimulatedClock();
  const store = new MemoryStore(clock);
  const hosts = new Map<number, Host>();
  const ended: Promise<void>[] = [];
  const pass = async (ms: number) => {
    for (const end = clock.elapsed() + ms; ;) {
      for (let i = 0; i < 3; i++) await new Promise((resolve) => setImmediate(resolve));
      const left = end - clock.elapsed();
      if (left <= 0) return;
      // Take large steps, to skip most retries during a long outage.
      clock.advance(Math.min(Math.max(clock.nextTimerDelay ?? left, ms / 100), left));
    }
  };
  const crash = (n: number) => {
    hosts.get(n)?.stop.abort(new Error("crashed"));
    hosts.delete(n);
  };
  await put(
    store,
    `${PREFIX}/config`,
    '{"Network": "10.5.0.0/20", "SubnetMax": "10.5.6.0", "Backend": {"Type": "host-gw"}}',
  );

  const steps: Record<string, (n: number) => unknown> = {
    start: (n) => {
      if (hosts.has(n)) return;
      const self: Host = { line: new Connection(store), stop: new AbortController() };
      hosts.set(n, self);
      ended.push(runHost(self, n, clock, random.next));
    },
    crash,
    break: (n) => {
      const found = hosts.get(n);
      if (found) found.line.broken = true;
    },
    mend: (n) => {
      const found = hosts.get(n);
      if (found) found.line.broken = false;
    },
    delete: async (n) => {
      const name = Object.keys(await subnets(store))[n];
      if (name) await remove(store, `${PREFIX}/subnets/${name}`);
    },
    compact: async () => {
      // A revision can be compacted only once.
      const { revision } = await store.txn(
        [],
        [{ type: "put", key: Buffer.from("/other"), value: new Uint8Array() }],
      );
      await store.compact(revision);
    },
    sleep: () => clock.stepWallClock(random.below(30) * HOUR),
    minutes: () => pass(random.below(10 * MINUTE)),
    hours: () => pass(random.below(30) * HOUR),
  };
  for (let i = 0; i < 60; i++) {
    const step = random.weighted({
      start: 6,
      crash: 1,
      break: 2,
      mend: 2,
      delete: 1,
      compact: 1,
      sleep: 0.5,
      minutes: 4,
      hours: 1,
    });
    await steps[step]!(random.below(HOSTS));
  }
  for (const { line } of hosts.values()) line.broken = false;
  await pass(11 * MINUTE);

  const leases = Object.entries(await subnets(store)).map(([name, value]) => ({
    subnet: name.replace("-", "/"),
    publicIP: (JSON.parse(value) as { PublicIP: string }).PublicIP,
  }));
  for (const [n, { subnet, others }] of hosts) {
    const { publicIP } = host(n);
    expect([seed, n, leases.find((lease) => lease.subnet === subnet)?.publicIP]).toEqual([
      seed,
      n,
      publicIP,
    ]);
    expect([seed, n, others]).toEqual([
      seed,
      n,
      leases.filter((lease) => lease.publicIP !== publicIP).map((lease) => lease.subnet),
    ]);
  }
  for (const n of [...hosts.keys()]) crash(n);
  await pass(MINUTE);
  await Promise.all(ended);
  await store.close();
}

test("after any history, each running host has its own subnet and knows all the others", async () => {
  const quiet = setLogWriter(() => {});
  try {
    for (let seed = 1; seed <= 5; seed++) await history(seed);
  } finally {
    quiet();
  }
});
