// Makes one mistake in a sound release. It finds its places by the names of fields, and so knows
// nothing of the references that the check follows.
import type { KubeObject } from "../../../src/api/object.ts";

export interface Mutant {
  readonly mistake: Mistake;
  readonly description: string;
  readonly objects: KubeObject[];
  /** Whether it is an upgrade of the sound release, and not a new install. */
  readonly isUpgrade: boolean;
}

type Random = () => number;
type Mistake = keyof typeof mistakes;
/** Changes the objects, and says how. Returns nothing if they have no place for it. */
type Mutation = (objects: KubeObject[], random: Random) => string | undefined;

interface Leaf {
  /** "Service web: spec.ports.0.port" */
  readonly path: string;
  readonly parent: Record<string, unknown>;
  readonly key: string;
}

const pick = <T>(items: readonly T[], random: Random): T | undefined =>
  items[Math.floor(random() * items.length)];

const titleOf = ({ kind, metadata }: KubeObject): string => `${kind} ${metadata.name}`;

const leavesBelow = (parent: object, prefix: string): Leaf[] =>
  Object.entries(parent).flatMap(([key, value]) =>
    typeof value === "object"
      ? leavesBelow(value ?? {}, `${prefix}${key}.`)
      : { path: prefix + key, parent: parent as Leaf["parent"], key },
  );

const leavesAt = (objects: KubeObject[], pattern: RegExp): Leaf[] =>
  objects
    .flatMap((object) => leavesBelow(object, `${titleOf(object)}: `))
    .filter(({ path }) => pattern.test(path));

/** A slip of the finger, a wrong suffix, a forgotten prefix, or another word altogether. */
function misspell(text: string, random: Random): string {
  const at = Math.floor(random() * (text.length - 1));
  const spellings = [
    text.slice(0, at) + text.charAt(at + 1) + text.charAt(at) + text.slice(at + 2),
    text.slice(0, at) + text.slice(at + 1),
    text.slice(0, at + 1) + text.slice(at),
    `${text}s`,
    `${text}-main`,
    text.replace(/^[^-]*-/, ""),
    "backend",
  ];
  return pick(
    spellings.filter((spelling) => spelling !== text && spelling !== ""),
    random,
  )!;
}

function changeValue(leaf: Leaf | undefined, random: Random): string | undefined {
  if (!leaf) return undefined;
  const value = leaf.parent[leaf.key];
  leaf.parent[leaf.key] = typeof value === "number" ? value + 1 : misspell(String(value), random);
  return `${leaf.path}: ${value} becomes ${leaf.parent[leaf.key]}`;
}

function changeKey({ path, parent, key }: Leaf, random: Random): string {
  const misspelled = misspell(key, random);
  parent[misspelled] = parent[key];
  delete parent[key];
  return `${path} becomes ${misspelled}`;
}

const NAME_FIELD = /: (?!metadata)(?!.*(?:[lL]abels|selector|[cC]ontainers\.\d+\.name)).*[nN]ame$/;

const mistakes = {
  name(objects, random) {
    const names = new Set<unknown>(objects.map(({ metadata }) => metadata.name));
    const leaves = leavesAt(objects, NAME_FIELD).filter(({ parent, key }) =>
      names.has(parent[key]),
    );
    return changeValue(pick(leaves, random), random);
  },
  key(objects, random) {
    const leaf = pick(leavesAt(objects, /\.(key|subPath)$|: (data|stringData)\./), random);
    return leaf && !leaf.path.includes(": spec.")
      ? changeKey(leaf, random)
      : changeValue(leaf, random);
  },
  port: (objects, random) =>
    changeValue(pick(leavesAt(objects, /port(\.number|\.name|s\.\d+\.name)?$/i), random), random),
  selector(objects, random) {
    const leaf = pick(leavesAt(objects, /: spec\.(selector|template\.metadata\.labels)\./), random);
    return leaf && random() < 0.3 ? changeKey(leaf, random) : changeValue(leaf, random);
  },
  rename: (objects, random) =>
    changeValue(pick(leavesAt(objects, /: metadata\.name$/), random), random),
  removal(objects, random) {
    const [removed] = objects.splice(Math.floor(random() * objects.length), 1);
    return `${titleOf(removed!)} is removed`;
  },
} satisfies Record<string, Mutation>;

export function mutate(sound: readonly KubeObject[], random: Random): Mutant {
  for (;;) {
    const mistake = pick(Object.keys(mistakes) as Mistake[], random)!;
    const objects = JSON.parse(JSON.stringify(sound)) as KubeObject[];
    const description = mistakes[mistake](objects, random);
    // Only what was there before can be renamed or removed.
    const isUpgrade = mistake === "rename" || mistake === "removal" || random() < 1 / 3;
    if (description) return { mistake, description, objects, isUpgrade };
  }
}
