// An nftables table to which several owners, such as a proxy's Services, each contribute a
// fragment. Computes the minimal script from the applied state to the desired one, which nft.ts
// then applies.
import {
  baseCommands,
  type Change,
  commandsOf,
  creationStages,
  type NftBase,
  type NftStages,
  type NftTableId,
  setChanges,
  stagesOf,
} from "./commands.ts";

export type { NftBase, NftTableId } from "./commands.ts";

/** One owner's part of the table. If two define the same name, the owner that sorts first wins. */
export interface NftFragment {
  /** Rules by name of the chain. */
  chains?: ReadonlyMap<string, readonly string[]>;
  /** Definitions by name of the set: "{ type ipv4_addr; flags interval; }". */
  sets?: ReadonlyMap<string, string>;
  /** Values by "SET KEY". The value is empty for set elements. */
  elements?: ReadonlyMap<string, string>;
}

export interface NftScript {
  /** Commands for `nft -f`: one transaction. */
  readonly text: string;
  /**
   * The same changes in stages, if that is faster. nft reads all elements of a table before it
   * changes one.
   */
  readonly stages: NftStages | undefined;
  /** The number of changed sets, chains and elements, plus one for the table. */
  readonly changes: number;
  /** Whether it replaces the table. */
  readonly recreates: boolean;
  /** The fragments' sets that it creates or deletes. */
  readonly sets: readonly Change[];
  /** Call this when the kernel has accepted the script. */
  commit(): void;
}

const kinds = ["sets", "chains", "elements"] as const;
type Kind = (typeof kinds)[number];
type PerKind<T> = Record<Kind, T>;

const perKind = <T>(make: () => T): PerKind<T> => ({
  sets: make(),
  chains: make(),
  elements: make(),
});

/**
 * The break-even table size for staging: nft takes as long to read this many elements as it takes
 * to spawn one more nft process.
 */
const STAGING_THRESHOLD = 1000;

/**
 * Returns a set's definition, a chain's rules or an element's value as text, for comparing the
 * desired and applied states.
 */
function textOf(fragment: NftFragment, kind: Kind, name: string): string {
  return kind === "chains" ? fragment.chains!.get(name)!.join("\n") : fragment[kind]!.get(name)!;
}

export interface NftTableOptions {
  /** Lets elements change a few milliseconds before rules, which is faster for a large table. */
  nonAtomic?: boolean;
  /** Below this many elements, changes to sets or chains use a single nft transaction. */
  stagingThreshold?: number;
}

export class NftTable {
  readonly id: NftTableId;
  #base: NftBase;
  readonly #options: NftTableOptions;
  readonly #fragments = new Map<string, NftFragment>();
  /** Mutable copies of the elements of owners that use `updateElements`. */
  readonly #mutableElements = new Map<string, Map<string, string>>();
  /** The sorted owners of each name. The first one's value applies. */
  readonly #owners = perKind(() => new Map<string, string[]>());
  /** The kernel's state, or undefined if it is unknown. */
  #applied: PerKind<Map<string, string>> | undefined;
  /**
   * The names of the sets, chains and elements that were modified since the last script was
   * generated.
   */
  #touched = perKind(() => new Set<string>());
  /** The script in flight. */
  #pending: NftScript | undefined;

  constructor(id: NftTableId, base: NftBase, options: NftTableOptions = {}) {
    this.id = id;
    this.#base = base;
    this.#options = options;
  }

  /** Replaces an owner's fragment, or removes it. */
  set(owner: string, fragment: NftFragment | undefined): void {
    const before = this.#fragments.get(owner);
    for (const kind of kinds) {
      const [owners, touched] = [this.#owners[kind], this.#touched[kind]];
      for (const name of before?.[kind]?.keys() ?? []) {
        touched.add(name);
        this.#removeOwner(kind, name, owner);
      }
      for (const name of fragment?.[kind]?.keys() ?? []) {
        touched.add(name);
        const others = owners.get(name);
        owners.set(name, others ? [...others, owner].sort() : [owner]);
      }
    }
    this.#mutableElements.delete(owner);
    if (fragment) this.#fragments.set(owner, fragment);
    else this.#fragments.delete(owner);
  }

  /**
   * Updates an owner's elements incrementally, which is cheaper than `set` for a large fragment. An
   * undefined value deletes the element.
   */
  updateElements(owner: string, elements: ReadonlyMap<string, string | undefined>): void {
    const before = this.#fragments.get(owner);
    const ownerElements = this.#mutableElements.get(owner) ?? new Map(before?.elements);
    const owners = this.#owners.elements;
    for (const [name, value] of elements) {
      this.#touched.elements.add(name);
      if (value === undefined) {
        if (ownerElements.delete(name)) this.#removeOwner("elements", name, owner);
        continue;
      }
      if (!ownerElements.has(name)) owners.set(name, [...(owners.get(name) ?? []), owner].sort());
      ownerElements.set(name, value);
    }
    this.#fragments.set(owner, { ...before, elements: ownerElements });
    this.#mutableElements.set(owner, ownerElements);
  }

  #removeOwner(kind: Kind, name: string, owner: string): void {
    const remainingOwners = this.#owners[kind].get(name)!.filter((o) => o !== owner);
    if (remainingOwners.length > 0) this.#owners[kind].set(name, remainingOwners);
    else this.#owners[kind].delete(name);
  }

  /**
   * The base chains that are expected to exist in the kernel. Empty while the kernel's state is
   * unknown or a script is in flight.
   */
  get appliedHooks(): NftBase["chains"] {
    return this.#applied && !this.#pending
      ? this.#base.chains.filter(({ hook }) => hook !== undefined)
      : [];
  }

  /** Replaces the base. The next script recreates the table. */
  setBase(base: NftBase): void {
    this.#base = base;
    this.invalidate();
  }

  /** Forgets the kernel's state, so that the next script recreates the table. */
  invalidate(): void {
    this.#applied = undefined;
    this.#pending = undefined;
  }

  /**
   * Returns the script that syncs the kernel, or undefined if it is in sync. An earlier uncommitted
   * script counts as failed.
   */
  script(): NftScript | undefined {
    if (this.#pending) this.invalidate();
    let changes = this.#changes();
    // A set's definition cannot change while rules refer to it.
    if (
      this.#applied &&
      changes.sets.some((c) => c.before !== undefined && c.after !== undefined)
    ) {
      this.invalidate();
      changes = this.#changes();
    }
    const recreates = this.#applied === undefined;
    const applied = this.#applied ?? perKind(() => new Map<string, string>());
    this.#touched = perKind(() => new Set());
    const size = changes.sets.length + changes.chains.length + changes.elements.length;
    if (!recreates && size === 0) return undefined;
    const { id } = this;
    const { stagingThreshold = STAGING_THRESHOLD, nonAtomic = false } = this.#options;
    const base = this.#base;
    const elements = setChanges(id, changes, (set) => this.#definitionOf(set));
    const isSmall =
      (recreates || changes.sets.length + changes.chains.length > 0) &&
      applied.elements.size + changes.elements.length < stagingThreshold;
    const stages = () =>
      recreates
        ? creationStages(id, base, changes, elements)
        : stagesOf(id, changes, elements, nonAtomic);
    const script: NftScript = {
      get text() {
        return (recreates ? baseCommands(id, base) : "") + commandsOf(id, changes, elements);
      },
      stages: isSmall || elements.length === 0 ? undefined : stages(),
      changes: size + (recreates ? 1 : 0),
      recreates,
      sets: changes.sets,
      commit: () => {
        // The table was invalidated while the script was in flight.
        if (this.#pending !== script) return;
        this.#pending = undefined;
        for (const kind of kinds)
          for (const { name, after } of changes[kind]) {
            if (after === undefined) applied[kind].delete(name);
            else applied[kind].set(name, after);
          }
        this.#applied = applied;
      },
    };
    this.#pending = script;
    return script;
  }

  #definitionOf(set: string): string {
    const owner = this.#owners.sets.get(set)?.[0];
    return owner === undefined
      ? (this.#base.sets?.[set] ?? this.#base.maps?.[set] ?? "")
      : this.#fragments.get(owner)!.sets!.get(set)!;
  }

  #changes(): PerKind<Change[]> {
    const changesOf = (kind: Kind): Change[] => {
      const applied = this.#applied?.[kind];
      const names = applied ? this.#touched[kind] : this.#owners[kind].keys();
      return [...names].flatMap((name) => {
        const before = applied?.get(name);
        const owner = this.#owners[kind].get(name)?.[0];
        const after =
          owner === undefined ? undefined : textOf(this.#fragments.get(owner)!, kind, name);
        return before === after ? [] : [{ name, before, after }];
      });
    };
    return {
      sets: changesOf("sets"),
      chains: changesOf("chains"),
      elements: changesOf("elements"),
    };
  }
}
