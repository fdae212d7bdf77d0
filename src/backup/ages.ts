// Describes a volume's data by when its files were created, so that two backups tell how much of
// the earlier data is still there, whatever has been added. A file keeps its time of birth when it
// is written to or renamed, and no workload can set it. If the file system has no such times, they
// are all zero, and only sizes are compared.

/** Times are milliseconds since the epoch. */
export interface Ages {
  /** The length of each interval, a power of two. */
  unit: number;
  /** The birth of the youngest file. */
  last: number;
  /** By the start of an interval, the bytes of the files that were created in it. */
  bytes: [start: number, bytes: number][];
}

const MAX_INTERVALS = 256;

function addTo(intervals: Map<number, number>, unit: number, time: number, bytes: number): void {
  const start = time - (time % unit);
  intervals.set(start, (intervals.get(start) ?? 0) + bytes);
}

function regroup(bytes: Iterable<[number, number]>, unit: number): Map<number, number> {
  const intervals = new Map<number, number>();
  for (const [start, each] of bytes) addTo(intervals, unit, start, each);
  return intervals;
}

export class AgeMeter {
  #intervals = new Map<number, number>();
  #unit = 1;
  #last = 0;

  add(born: number, bytes: number): void {
    this.#last = Math.max(this.#last, born);
    addTo(this.#intervals, this.#unit, born, bytes);
    while (this.#intervals.size > MAX_INTERVALS) {
      this.#unit *= 2;
      this.#intervals = regroup(this.#intervals, this.#unit);
    }
  }

  /** Undefined without a file. */
  get ages(): Ages | undefined {
    const bytes = [...this.#intervals];
    return bytes.length > 0 ? { unit: this.#unit, last: this.#last, bytes } : undefined;
  }
}

/** The part of the earlier bytes, from 0 to 1, that the same files still have. */
export function survivingPart(earlier: Ages, later: Ages): number {
  const unit = Math.max(earlier.unit, later.unit);
  const old = later.bytes.filter(([start]) => start <= earlier.last);
  const left = regroup(old, unit);
  let total = 0;
  let surviving = 0;
  for (const [start, bytes] of regroup(earlier.bytes, unit)) {
    total += bytes;
    surviving += Math.min(bytes, left.get(start) ?? 0);
  }
  return surviving / total;
}
