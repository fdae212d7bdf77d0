// Renders changes to an nftables table as nft commands.

export type NftFamily = "ip" | "ip6" | "inet" | "arp" | "bridge" | "netdev";

export interface NftTableId {
  family: NftFamily;
  name: string;
}

/** The static part of a table. */
export interface NftBase {
  /** Definitions by name: "{ type ipv4_addr; }". */
  sets?: Readonly<Record<string, string>>;
  maps?: Readonly<Record<string, string>>;
  /** Conntrack's timeout policies. */
  timeouts?: Readonly<Record<string, string>>;
  /**
   * A chain must come after the chains that it refers to. A base chain has a `hook`, such as
   * "filter hook forward priority filter".
   */
  chains: readonly { name: string; hook?: string; rules: readonly string[] }[];
}

/**
 * A change of a set's definition, a chain's rules or an element's value. Undefined means absent.
 */
export interface Change {
  name: string;
  before: string | undefined;
  after: string | undefined;
}

export interface Changes {
  sets: readonly Change[];
  chains: readonly Change[];
  /**
   * Element changes, whose `name` is the set's name and the element's key, separated by a space.
   */
  elements: readonly Change[];
}

/** Elements to add to or delete from one set or map. */
export interface SetChange {
  verb: "add" | "delete";
  table: NftTableId;
  set: string;
  /** The set's definition. */
  definition: string;
  /** The value is empty for set elements and for deletions. */
  elements: readonly (readonly [key: string, value: string])[];
}

/**
 * A transaction split into stages. Only one stage affects traffic, unless the table is `nonAtomic`.
 */
export interface NftStages {
  /**
   * Whether the stages create the table. If it exists, `before` fails, and the caller must use a
   * single transaction.
   */
  createsTable: boolean;
  /** Creates sets and chains that nothing refers to yet. */
  before: string;
  /** The elements of the sets that `before` creates, which may be added in several batches. */
  newSetElements: readonly SetChange[];
  /** The element changes that affect traffic, which must be atomic. */
  elements: readonly SetChange[];
  /** Changes rules, and deletes unreferenced sets and chains. */
  after: string;
}

const textOf = (lines: readonly string[]) => lines.map((line) => `${line}\n`).join("");
const nameOf = ({ family, name }: NftTableId) => `${family} ${name}`;
export const setOf = (element: string) => element.slice(0, element.indexOf(" "));

/** The commands that create a table's base. */
function baseOf(t: string, { sets = {}, maps = {}, timeouts = {}, chains }: NftBase): string[] {
  return [
    ...Object.entries(timeouts).map(([name, policy]) => `add ct timeout ${t} ${name} ${policy}`),
    ...Object.entries(sets).map(([name, definition]) => `add set ${t} ${name} ${definition}`),
    ...Object.entries(maps).map(([name, definition]) => `add map ${t} ${name} ${definition}`),
    ...chains.flatMap(({ name, hook, rules }) => [
      `add chain ${t} ${name}${hook ? ` { type ${hook}; }` : ""}`,
      ...rules.map((rule) => `add rule ${t} ${name} ${rule}`),
    ]),
  ];
}

/** Creates or replaces the table. */
export function baseCommands(table: NftTableId, base: NftBase): string {
  const t = nameOf(table);
  // "add" comes first, because deleting a missing object is an error.
  return textOf([`add table ${t}`, `delete table ${t}`, `add table ${t}`, ...baseOf(t, base)]);
}

/** Batches are faster than single elements, but the line length is limited. */
const ELEMENTS_PER_COMMAND = 500;

export const elementCommands = (changes: readonly SetChange[]): string =>
  textOf(
    changes.flatMap(({ verb, table, set, elements }) =>
      Array.from({ length: Math.ceil(elements.length / ELEMENTS_PER_COMMAND) }, (_, i) => {
        const chunk = elements
          .slice(i * ELEMENTS_PER_COMMAND, (i + 1) * ELEMENTS_PER_COMMAND)
          .map(([key, value]) => (value ? `${key} : ${value}` : key));
        return `${verb} element ${nameOf(table)} ${set} { ${chunk.join(", ")} }`;
      }),
    ),
  );

const isDeleted = (c: Change) => c.after === undefined;
const isNew = (c: Change) => c.before === undefined;

/** Adds sets, then chains, then rules, so that references resolve. */
function additions(t: string, sets: readonly Change[], chains: readonly Change[]): string {
  return textOf([
    ...sets.map((c) => `add set ${t} ${c.name} ${c.after}`),
    ...chains.map((c) => `${isNew(c) ? "add" : "flush"} chain ${t} ${c.name}`),
    ...chains.flatMap((c) =>
      c.after === "" ? [] : c.after!.split("\n").map((rule) => `add rule ${t} ${c.name} ${rule}`),
    ),
  ]);
}

/** Deletes sets and chains that are no longer referenced. */
const removals = (t: string, sets: readonly Change[], chains: readonly Change[]): string =>
  textOf([
    ...chains.map((c) => `flush chain ${t} ${c.name}`),
    ...chains.map((c) => `delete chain ${t} ${c.name}`),
    ...sets.map((c) => `delete set ${t} ${c.name}`),
  ]);

/** Groups element changes by set. */
export function setChanges(
  table: NftTableId,
  { sets, elements }: Changes,
  definitionOf: (set: string) => string,
): SetChange[] {
  const deletedSets = new Set(sets.filter(isDeleted).map((c) => c.name));
  const grouped = (verb: SetChange["verb"], selected: readonly Change[]): SetChange[] => {
    const bySet = new Map<string, [string, string][]>();
    for (const { name, after } of selected) {
      const set = setOf(name);
      const existing = bySet.get(set);
      const element: [string, string] = [name.slice(set.length + 1), verb === "add" ? after! : ""];
      if (existing) existing.push(element);
      else bySet.set(set, [element]);
    }
    return Array.from(bySet, ([set, all]) => ({
      verb,
      table,
      set,
      definition: definitionOf(set),
      elements: all,
    }));
  };
  return [
    // Deleting a set also deletes its elements.
    ...grouped(
      "delete",
      elements.filter((c) => !isNew(c) && !deletedSets.has(setOf(c.name))),
    ),
    ...grouped(
      "add",
      elements.filter((c) => !isDeleted(c)),
    ),
  ];
}

/** Renders all changes as one transaction. */
export function commandsOf(
  table: NftTableId,
  { sets, chains }: Changes,
  elements: readonly SetChange[],
): string {
  const t = nameOf(table);
  const desired = (changes: readonly Change[]) => changes.filter((c) => !isDeleted(c));
  return (
    additions(t, desired(sets), desired(chains)) +
    elementCommands(elements) +
    removals(t, sets.filter(isDeleted), chains.filter(isDeleted))
  );
}

/**
 * Splits the changes into stages. Returns undefined if two stages would affect traffic, unless
 * `nonAtomic` allows elements to change before rules.
 */
export function stagesOf(
  table: NftTableId,
  { sets, chains }: Changes,
  elements: readonly SetChange[],
  nonAtomic: boolean,
): NftStages | undefined {
  const t = nameOf(table);
  const [newSets, newChains] = [sets.filter(isNew), chains.filter(isNew)];
  const changed = chains.filter((c) => !isNew(c) && !isDeleted(c));
  const newSetNames = new Set(newSets.map((c) => c.name));
  if (!nonAtomic && changed.length > 0 && elements.some((c) => !newSetNames.has(c.set)))
    return undefined;
  return {
    createsTable: false,
    before: additions(t, newSets, newChains),
    newSetElements: elements.filter((c) => newSetNames.has(c.set)),
    elements: elements.filter((c) => !newSetNames.has(c.set)),
    after:
      additions(t, [], changed) + removals(t, sets.filter(isDeleted), chains.filter(isDeleted)),
  };
}

/**
 * The stages that create a table. The base chains come last, so that it sees no traffic until it is
 * complete.
 */
export function creationStages(
  table: NftTableId,
  base: NftBase,
  changes: Changes,
  elements: readonly SetChange[],
): NftStages {
  const t = nameOf(table);
  const chainsWithHook = (hook: boolean) =>
    base.chains.filter((chain) => (chain.hook !== undefined) === hook);
  return {
    createsTable: true,
    before:
      textOf([`create table ${t}`, ...baseOf(t, { ...base, chains: chainsWithHook(false) })]) +
      additions(t, changes.sets, changes.chains),
    newSetElements: elements,
    elements: [],
    after: textOf(baseOf(t, { chains: chainsWithHook(true) })),
  };
}
