// Generates histories of a cluster, and checks each prune against what the backups really hold. The
// rules are those of docs/reference/backup.md.
import { describe, expect, test } from "bun:test";
import { FORMAT } from "../migrations/format.ts";
import { rounds, seed, seeded } from "../testing/seed.ts";
import { AgeMeter } from "./ages.ts";
import { contentsOf } from "./contents.ts";
import { hasAllParts, hasSameParts, historyOf, type Stored, selectObsolete } from "./retention.ts";
import type { BackupHeader, SavedVolume } from "./state.ts";

const DAY = 86_400_000;
const PERIOD = 14 * DAY;

/** The size of each file by the time of its birth, which no two share. */
type Files = ReadonlyMap<number, number>;

interface Backup {
  stored: Stored;
  time: number;
  volumes: ReadonlyMap<string, Files>;
  /** The UID of each. */
  namespaces: ReadonlyMap<string, string>;
}

const sizeOf = (files: Files): number => files.values().reduce((a, b) => a + b, 0);

function hasMostOf(later: Files | undefined, earlier: Files): boolean {
  const left = Array.from(earlier, ([born, size]) => Math.min(size, later?.get(born) ?? 0));
  return left.reduce((a, b) => a + b, 0) > sizeOf(earlier) / 2;
}

function recordOf(name: string, files: Files): SavedVolume {
  const meter = new AgeMeter();
  for (const [born, size] of files) meter.add(born, size);
  return { type: "volume", name, size: sizeOf(files), ages: meter.ages };
}

class History {
  readonly broken = new Set<string>();
  readonly #random: () => number;
  readonly #keep: number;
  readonly #volumes = new Map<string, Files>();
  readonly #namespaces = new Map<string, string>();
  /** Oldest first, also the deleted ones. */
  readonly #all: Backup[] = [];
  #kept: Backup[] = [];
  #now = Date.UTC(2030, 0);

  constructor(from: number) {
    this.#random = seeded(from);
    this.#keep = this.#pick([1, 1, 2, 5]);
    const pauses = this.#pick([[1000], [1000, DAY / 2], [1000, DAY, 20 * DAY]]);
    const maxVolumes = this.#pick([1, 3, 8]);
    const isCalm = this.#random() < 0.2;
    for (let step = 0; step < 50; step++) {
      this.#now += this.#pick(pauses);
      const name = this.#pick([...this.#volumes.keys()]);
      const roll = this.#random();
      if (roll < 0.4) this.#backUp();
      else if (roll < 0.55 && this.#volumes.size < maxVolumes)
        this.#volumes.set(`v${step}`, this.#newFiles());
      else if (roll > 0.93 && !isCalm) this.#changeNamespace(step);
      else if (name && (isCalm || roll < 0.65)) this.#grow(name);
      else if (name) this.#damage(name);
    }
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)]!;
  }

  #newFiles(): Files {
    const scale = this.#pick([1e4, 1e6, 1e6, 1e8]);
    const length = this.#pick([0, 1, 1, 5]);
    return new Map(Array.from({ length }, () => [++this.#now, Math.ceil(this.#random() * scale)]));
  }

  #grow(name: string): void {
    const more = this.#pick([9, 1e6]);
    const grown = Array.from(
      this.#volumes.get(name)!,
      ([born, size]) => [born, size + more] as const,
    );
    this.#volumes.set(name, new Map([...grown, ...this.#newFiles()]));
  }

  #damage(name: string): void {
    const files = [...this.#volumes.get(name)!];
    const next = this.#pick([
      () => undefined,
      () => this.#newFiles(),
      () => this.#newFiles(),
      () => [...files.filter(() => this.#random() < 0.5), ...this.#newFiles()],
      () => files.map(([born, size]) => [born, Math.ceil(size * this.#random())] as const),
      // As when a disk is mounted again.
      () => this.#pick(this.#all)?.volumes.get(name) ?? files,
    ])();
    if (next) this.#volumes.set(name, new Map(next));
    else this.#volumes.delete(name);
  }

  #changeNamespace(step: number): void {
    const name = this.#pick(["a", "b"]);
    if (this.#random() < 0.3) this.#namespaces.delete(name);
    else this.#namespaces.set(name, `uid-${step}`);
  }

  #backUp(): void {
    const others = this.#kept.map(({ stored }) => stored).reverse();
    const header = {
      cluster: { format: FORMAT },
      takenAt: new Date(this.#now).toISOString(),
      hasVolumes: true,
      volumes: { held: [...this.#volumes.keys()], absent: [], lost: [] },
      namespaceUids: [...this.#namespaces],
      ...historyOf(others, this.#keep),
    } as unknown as BackupHeader;
    const index = Array.from(this.#volumes, ([name, files]) => recordOf(name, files));
    const stored = { ...contentsOf({ header, index }), name: `${this.#all.length}` };
    const { obsolete } = selectObsolete(stored, others, this.#keep, hasSameParts);
    const [volumes, namespaces] = [new Map(this.#volumes), new Map(this.#namespaces)];
    const before = [...this.#kept, { stored, time: this.#now, volumes, namespaces }];
    this.#all.push(before.at(-1)!);
    this.#kept = before.filter((each) => !obsolete.includes(each.stored.name));
    for (const backup of before) if (!this.#kept.includes(backup)) this.#checkLoss(backup, before);
    this.#checkBound();
  }

  /** Whether the first backup without it is younger than the period, or there is none. */
  #isProtected(has: (backup: Backup) => boolean): boolean {
    const firstWithout = this.#all[this.#all.findLastIndex(has) + 1];
    return !firstWithout || this.#now - firstWithout.time < PERIOD;
  }

  #checkLoss(deleted: Backup, before: readonly Backup[]): void {
    const later = this.#kept.filter(({ time }) => time > deleted.time);
    for (const [name, uid] of deleted.namespaces) {
      const has = ({ namespaces }: Backup): boolean => namespaces.get(name) === uid;
      if (!later.some(has) && this.#isProtected(has))
        this.broken.add("the last backup of a deleted namespace is lost");
    }
    for (const [name, files] of deleted.volumes) {
      if (files.size === 0 || !this.#isProtected(({ volumes }) => volumes.has(name))) continue;
      const next = this.#all[this.#all.indexOf(deleted) + 1]!;
      // What a file gains after it was cut short is not its earlier content.
      const covers = ({ time, volumes }: Backup): boolean =>
        time > deleted.time &&
        hasMostOf(next.volumes.get(name), files) &&
        hasMostOf(volumes.get(name), files);
      if (later.some(covers)) continue;
      const state = this.#volumes.has(name) ? "wiped" : "deleted";
      const others = later.filter(({ volumes }) => volumes.get(name)?.size);
      if (others.length < 3) this.broken.add(`the last backup of a ${state} volume is lost`);
      if (before.some(covers)) continue;
      if (
        before.every(
          (each) => sizeOf(each.volumes.get(name) ?? new Map()) < sizeOf(files) || each === deleted,
        )
      )
        this.broken.add(`the largest backup of a ${state} volume is lost`);
      const isFirst = !before.some(({ time, volumes }) => time < deleted.time && volumes.has(name));
      if (isFirst && this.#now - next.time < PERIOD)
        this.broken.add(`the backup before a ${state} volume's first loss is lost`);
    }
  }

  #checkBound(): void {
    let allowed = this.#keep;
    for (const name of new Set(this.#all.flatMap(({ volumes }) => [...volumes.keys()]))) {
      if (!this.#isProtected(({ volumes }) => volumes.has(name))) continue;
      const copies = this.#all.flatMap(({ volumes }) => volumes.get(name) ?? []);
      const hasShrunk = copies.some((files, i) =>
        copies.slice(i + 1).some((later) => files.size > 0 && !hasMostOf(later, files)),
      );
      if (hasShrunk) allowed += 5;
      if (!this.#volumes.has(name)) allowed++;
    }
    for (const uid of new Set(this.#all.flatMap(({ namespaces }) => [...namespaces.values()]))) {
      const has = ({ namespaces }: Backup): boolean => [...namespaces.values()].includes(uid);
      if (!has(this.#all.at(-1)!) && this.#isProtected(has)) allowed++;
    }
    if (this.#kept.length > allowed) this.broken.add("too many backups are kept");
    if (this.#all.slice(-this.#keep).some((each) => !this.#kept.includes(each)))
      this.broken.add("one of the newest backups is deleted");
  }
}

test("no backup gives way to those that hold less, and the kept ones stay bounded", () => {
  const firstSeeds = new Map<string, number>();
  for (let from = seed; from < seed + rounds(100); from++)
    for (const rule of new History(from).broken) firstSeeds.getOrInsert(rule, from);
  expect(Object.fromEntries(firstSeeds)).toEqual({});
});

/** The volume v as SIZE@BIRTH, as a SIZE without times of birth, or "deleted" or "unread". */
type State = string | number;

function backupOn(day: number, state: State, fields: Partial<BackupHeader> = {}): Stored {
  const [size, born] = String(state).split("@").map(Number) as [number, number?];
  const isHeld = !Number.isNaN(size);
  const header = {
    cluster: { format: FORMAT },
    takenAt: new Date(day * DAY).toISOString(),
    hasVolumes: true,
    volumes: { held: isHeld ? ["v"] : [], absent: state === "unread" ? ["v"] : [], lost: [] },
    ...fields,
  } as BackupHeader;
  const record: SavedVolume =
    born === undefined
      ? { type: "volume", name: "v", size }
      : recordOf("v", new Map([[born, size]]));
  return { ...contentsOf({ header, index: isHeld ? [record] : [] }), name: `${day}` };
}

/** Prunes after each backup, and returns the days that remain. */
function daysAfter(states: Record<number, State>, keep = 1): number[] {
  let kept: Stored[] = [];
  for (const [day, state] of Object.entries(states)) {
    const newest = backupOn(Number(day), state, historyOf(kept, keep));
    const { obsolete } = selectObsolete(newest, kept, keep, hasSameParts);
    kept = [newest, ...kept.filter(({ name }) => !obsolete.includes(name))];
  }
  return kept.map(({ name }) => Number(name)).reverse();
}

const daily = (...states: State[]): Record<number, State> => ({ ...states });

test.each<[string, Record<number, State>, number[]]>([
  ["exactly half of its size is a loss", daily(100, 50), [0, 1]],
  ["more than half is none", daily(100, 51), [1]],
  ["small losses do not add up", daily(100, 60, 40, 30), [3]],
  ["sizes decide if only one backup has times of birth", daily("100@1", 100, "100@2"), [2]],
  ["an empty volume has nothing to lose", daily(0, 0, "deleted"), [2]],
  ["a loss is kept without a time limit", { 0: 100, 1: 0, 50: 0, 99: 0 }, [0, 99]],
  ["growth does not undo a loss", daily(100, 10, 100, 100, 100), [0, 4]],
  [
    "a volume that cannot be read is kept without a time limit",
    { 0: 100, 1: "unread", 50: "unread" },
    [0, 50],
  ],
  [
    "a deleted volume is kept with its earlier states",
    daily(100, 10, "deleted", "deleted"),
    [0, 1, 3],
  ],
  [
    "the 14 days begin with the deletion",
    { 0: 100, 1: 0, 20: 0, 30: "deleted", 43: "deleted" },
    [0, 20, 43],
  ],
  ["the 14 days end", { 0: 100, 1: 0, 20: 0, 30: "deleted", 43: "deleted", 44: "deleted" }, [44]],
  [
    "of equal states, the first and the last three stay",
    daily("9@1", "9@2", "9@3", "9@4", "9@5", "9@6", "9@7"),
    [0, 3, 4, 5, 6],
  ],
  [
    "the first state goes after 14 days, and the largest stays",
    { ...daily("1@1", "9@2", "1@3", "1@4", "1@5", "1@6", "1@7"), 30: "1@7" },
    [1, 3, 4, 5, 30],
  ],
])("with --keep 1, %s", (_, states, days) => expect(daysAfter(states)).toEqual(days));

test("a backup within the count stands in for the earlier ones that it covers", () =>
  expect(daysAfter(daily(100, 60, 40), 2)).toEqual([1, 2]));

describe("a prune after several backups", () => {
  const select = (...all: Stored[]) => {
    const [newest, ...others] = all.toReversed();
    const { obsolete, spared } = selectObsolete(newest!, others, 1, hasAllParts);
    return { obsolete, spared: Object.fromEntries(spared) };
  };
  const shrunk = "has the volume v from before it lost or replaced most of its data";

  test("keeps a backup that only deleted ones would cover", () =>
    expect(select(backupOn(0, 100), backupOn(1, 60), backupOn(2, 40))).toEqual({
      obsolete: ["1"],
      spared: { 0: shrunk },
    }));

  test("says why each one stays", () => {
    const withShop = backupOn(0, 0, { namespaceUids: [["shop", "1"]] });
    expect(
      select(withShop, backupOn(1, 100), backupOn(2, 0), backupOn(3, "deleted")).spared,
    ).toEqual({
      0: "has the namespace shop from before its deletion",
      1: "has the volume v",
      2: "was taken before the volume v was deleted",
    });
  });

  test("gives no reason for one within the count", () =>
    expect(selectObsolete(backupOn(1, 0), [backupOn(0, 100)], 2, hasSameParts)).toEqual({
      obsolete: [],
      spared: new Map(),
    }));

  test("does not rely on a backup that is counted separately", () => {
    const withImages = backupOn(1, 100, { hasImages: true });
    expect(select(backupOn(0, 100), withImages, backupOn(2, 0)).spared).toEqual({ 0: shrunk });
  });

  test("does not start the 14 days with a backup that has fewer parts", () => {
    const bare = backupOn(1, "deleted", { hasVolumes: false });
    expect(select(backupOn(0, 100), bare, backupOn(30, "deleted")).obsolete).toEqual(["1"]);
  });

  test("keeps the last backup without an index, unless this kubun wrote it", () => {
    const earlier = (day: number, version: string): Stored => ({
      ...contentsOf({ header: backupOn(day, 1, { version }).header, index: undefined }),
      name: `${day}`,
    });
    const newest = backupOn(3, 100, { version: "2" });
    expect(select(earlier(0, "1"), earlier(1, "1"), earlier(2, "2"), newest)).toEqual({
      obsolete: ["0", "2"],
      spared: { 1: "kubun 1 can restore" },
    });
    expect(select(earlier(2, "2"), { ...backupOn(3, 0), header: newest.header }).obsolete).toEqual(
      [],
    );
  });

  test("needs no earlier backup for an image that another machine has sent", () => {
    const old = backupOn(0, 1, { images: { held: ["x:1"], absent: [] } });
    const { header } = backupOn(1, 1, { images: { held: ["y:1"], absent: ["x:1"] } });
    const withImages = (...references: string[]): Stored => ({
      ...contentsOf({
        header,
        index: [
          { type: "volume", name: "v", size: 1 },
          { type: "images", names: [], references },
        ],
      }),
      name: "1",
    });
    expect(select(old, withImages("x:1")).obsolete).toEqual(["0"]);
    expect(select(old, withImages()).spared).toEqual({ 0: "has the image x:1" });
  });
});

test("a named backup replaces only one that has no further part", () => {
  const kinds = ["", "v", "i", "vi"];
  const headerOf = (kind: string) =>
    ({ hasVolumes: kind.includes("v"), hasImages: kind.includes("i") }) as BackupHeader;
  expect(
    kinds.map((newest) => kinds.filter((old) => hasAllParts(headerOf(newest), headerOf(old)))),
  ).toEqual([[""], ["", "v"], ["", "i"], kinds]);
});
