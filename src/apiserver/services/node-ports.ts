// Allocates node ports. API servers share one bitmap under upstream's etcd key, and update it with
// compare-and-swap.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { logger } from "../../platform/log.ts";
import type { Entry } from "../storage/entry.ts";
import type { Storage } from "../storage/storage.ts";
import type { WatchCache } from "../storage/watch-cache.ts";
import { AllocationError, type PortRange } from "./allocator.ts";
import { formatPortRange, PortBitmap } from "./port-bitmap.ts";

const log = logger("kube-apiserver");
const KEY = "servicenodeports";
/**
 * How many consecutive repair runs must find an allocated port unused before it is released. Its
 * Service write may be in flight.
 */
const LEAK_REPAIRS = 3;

interface Job {
  run(allocated: PortBitmap): void;
  done: PromiseWithResolvers<void>;
  /** This job's own failure. */
  error: unknown;
}

export interface NodePortsOptions {
  storage: Storage;
  range: PortRange;
  /** The ports of the cached Services. */
  portsInUse(): Set<number>;
}

export class NodePorts {
  readonly #options: NodePortsOptions;
  readonly #watchCache: WatchCache;
  #waiting: Job[] = [];
  #busy = false;
  /** The remaining repairs before each leaked port is released. */
  #leaks = new Map<number, number>();

  constructor(options: NodePortsOptions) {
    this.#options = options;
    this.#watchCache = options.storage.addWatchCache("ranges");
  }

  /** Updates the bitmap. `job` is called again after a conflict. If it throws, nothing changes. */
  updateBitmap<T>(job: (allocated: PortBitmap) => T): Promise<T> {
    let result: T;
    const entry: Job = {
      run: (allocated) => {
        result = job(allocated);
      },
      done: Promise.withResolvers(),
      error: undefined,
    };
    this.#waiting.push(entry);
    void this.#processJobs();
    return entry.done.promise.then(() => result);
  }

  release(ports: Iterable<number>): Promise<void> {
    return this.updateBitmap((allocated) => {
      for (const port of ports) allocated.clear(port);
    });
  }

  /** Jobs that arrive during a write are batched into the next. */
  async #processJobs(): Promise<void> {
    if (this.#busy) return;
    this.#busy = true;
    while (this.#waiting.length > 0) {
      const jobs = this.#waiting.splice(0);
      try {
        await this.#update((current) => this.#run(jobs, current));
        for (const job of jobs)
          job.error === undefined ? job.done.resolve() : job.done.reject(job.error);
      } catch (error) {
        for (const job of jobs) job.done.reject(error);
      }
    }
    this.#busy = false;
  }

  #run(jobs: readonly Job[], allocated: PortBitmap): PortBitmap {
    for (const job of jobs) {
      const draft = allocated.copy();
      try {
        job.error = undefined;
        job.run(draft);
        allocated = draft;
      } catch (error) {
        job.error = error;
      }
    }
    return allocated;
  }

  async #update(
    change: (allocated: PortBitmap) => PortBitmap,
    allowsRangeChange = false,
  ): Promise<void> {
    const { storage, range } = this.#options;
    await storage.update(this.#watchCache, KEY, async (current) => {
      const before = await this.#read(current, allowsRangeChange);
      const after = change(before.copy());
      if (current && rangeOf(current) === formatPortRange(range) && after.equals(before))
        return { keep: true };
      return {
        put: {
          kind: "RangeAllocation",
          apiVersion: "v1",
          metadata: {},
          ...after.encode(),
        } as KubeObject,
      };
    });
  }

  async #read(current: Entry | undefined, allowsRangeChange: boolean): Promise<PortBitmap> {
    const { storage, range, portsInUse } = this.#options;
    if (current) {
      // As upstream, only repair changes the range, so that differently configured servers do not
      // overwrite each other.
      if (rangeOf(current) !== formatPortRange(range) && !allowsRangeChange)
        throw new AllocationError("the provided range does not match the current range");
      return PortBitmap.decode(range, current.object as unknown as core.RangeAllocation);
    }
    // No bitmap is stored yet, but existing or restored Services may have ports.
    await storage.waitUntilFresh();
    const bitmap = new PortBitmap(range);
    for (const port of portsInUse()) bitmap.set(port);
    return bitmap;
  }

  /** Marks the ports in use, and releases leaked ones. */
  async repair(): Promise<void> {
    const { storage, portsInUse } = this.#options;
    const stored = this.#watchCache.get(KEY);
    // A cluster that never had a node port needs no bitmap.
    if (!stored && portsInUse().size === 0) return;
    await storage.waitUntilFresh();
    const leaks = new Map<number, number>();
    const unallocated = new Set<number>();
    await this.#update((allocated) => {
      leaks.clear();
      unallocated.clear();
      const inUse = portsInUse();
      for (const port of inUse) {
        if (!allocated.has(port)) unallocated.add(port);
        allocated.set(port);
      }
      for (const port of allocated.ports()) {
        if (inUse.has(port)) continue;
        const left = (this.#leaks.get(port) ?? LEAK_REPAIRS) - 1;
        if (left > 0) leaks.set(port, left);
        else allocated.clear(port);
      }
      return allocated;
    }, true);
    this.#leaks = leaks;
    if (unallocated.size > 0)
      log.warn("Node ports in use by services were not allocated; repaired", {
        ports: [...unallocated],
      });
  }
}

const rangeOf = (entry: Entry): string => (entry.object as unknown as core.RangeAllocation).range;
