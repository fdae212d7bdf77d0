// The laws of conversion, for generated schemas, conversions, objects, edits, moves of the storage
// version and deletions. The API server is the only judge: the test knows nothing about how an
// operator keeps what a version cannot express.
// `KUBUN_SEED=N KUBUN_CASES=1` repeats case N.
//
// @integration
import { expect, test } from "bun:test";
import { deepEqual, isComposite, isObject } from "../api/equal.ts";
import { identityOf } from "../api/structural/lists.ts";
import { setLogWriter } from "../platform/log.ts";
import { seed, seeded } from "../testing/seed.ts";
import { eventually } from "../testing/until.ts";
import {
  Cluster,
  type Collection,
  checkConversions,
  customResource,
  manifestsOf,
  operate,
} from "./mod.ts";
import { Evolution, type Lineage, type Value } from "./testing/evolved-schemas.ts";

const CASES = Number(process.env.KUBUN_CASES ?? 6);
const OBJECTS = 4;
const EDITS = 5;
/** Other controllers' finalizers. Removing the last one would store nothing. */
const FINALIZERS = ["example.com/first", "example.com/second"];
const CRD = "apiextensions.k8s.io/v1/CustomResourceDefinition";

type Path = string[];
/** The index of a version. */
type Side = number;

const nodesOf = (value: Value, path: Path = []): [Path, Value][] => [
  [path, value],
  ...(isComposite(value) ? Object.entries(value) : []).flatMap(([key, member]) =>
    nodesOf(member, [...path, key]),
  ),
];
const at = (value: Value, path: Path): Value => path.reduce((each, key) => each?.[key], value);
const isToken = (value: Value): boolean => typeof value === "string" && /^t\d/.test(value);
const tokensOf = (value: Value): Map<string, Path> =>
  new Map(nodesOf(value).flatMap(([path, each]) => (isToken(each) ? [[each, path]] : [])));
const brief = (value: Value): string =>
  String(JSON.stringify(value))
    .replace(/-{50,}/g, "-…")
    .slice(0, 1500);

/** The same, but for defaults and empty collections. */
const holdsSame = (a: Value, b: Value): boolean =>
  deepEqual([...tokensOf(a)].sort(), [...tokensOf(b)].sort());

/**
 * The strings of `before` that an edit could not see, and has lost or moved to another item. They
 * may go only with an object of which the edit has removed everything that it could see.
 */
function lostTokens(before: Value, after: Value, seen: Value, removed: Value): string[] {
  const visible = tokensOf(seen);
  const gone = tokensOf(removed);
  const now = tokensOf(after);
  const companyOf = Map.prototype.getOrInsertComputed.bind(new Map<Value, string[]>());
  return [...tokensOf(before)].flatMap(([token, path]) => {
    if (visible.has(token)) return [];
    const owners = path.map((_, i) => at(before, path.slice(0, -1 - i)));
    const companies: string[][] = owners.map((owner) =>
      companyOf(owner, () =>
        isObject(owner) ? [...tokensOf(owner).keys()].filter((each) => visible.has(each)) : [],
      ),
    );
    const mayGo = companies
      .slice(0, -1)
      .some((company) => company.length > 0 && company.every((each) => gone.has(each)));
    if (!now.has(token)) return mayGo ? [] : [path.join(".")];
    const depth = companies.findIndex((company) => company.length > 0);
    const owner = now
      .get(token)!
      .slice(0, -1 - depth)
      .join();
    const hasMoved = companies[depth]?.some(
      (each) => now.get(each)?.join().startsWith(owner) === false,
    );
    return hasMoved ? [`${path.join(".")} (moved)`] : [];
  });
}

const withoutFields = (value: Value, others: Value): Value =>
  Object.fromEntries(
    Object.entries(value).flatMap(([key, member]) => {
      if (others[key] === undefined) return [[key, member]];
      return isObject(member) ? [[key, withoutFields(member, others[key])]] : [];
    }),
  );

/** The order in which `up` and `down` get the fields. */
const sorted = (value: Value): Value => JSON.parse(identityOf(JSON.parse(JSON.stringify(value))));

const isInList = (value: Value, token: string): boolean =>
  (tokensOf(value).get(token) ?? []).some((key) => /^\d+$/.test(key));

const standard = (schema: Record<string, unknown>) => ({
  "~standard": { jsonSchema: { input: () => schema, output: () => schema } },
});

class Case {
  readonly violations = new Map<string, string>();
  readonly counts = { accepted: 0, refused: 0 };
  readonly #cluster: Cluster;
  readonly #number: number;
  readonly #evolution: Evolution;
  readonly #lineage: Lineage;
  readonly #sides: Side[];
  readonly #newest: Side;
  /** The newest version, with each side as the storage version. */
  readonly #storedAs: Value[];
  readonly #versions: Value[];
  /** Kinds of one version, with the same schemas. */
  readonly #judges: Value[];
  readonly #reconciled = new Set<string>();
  /** The spec that `finalize` got, by name. */
  readonly #finalized = new Map<string, Value>();
  /** The objects that are large, or have a value beyond a version's bound. */
  readonly #unusual = new Set<string>();
  readonly #names: string[] = [];
  #stop = async (): Promise<void> => {};

  constructor(cluster: Cluster, number: number) {
    this.#cluster = cluster;
    this.#number = number;
    this.#evolution = new Evolution(seeded(number));
    this.#lineage = this.#evolution.lineage(number % 3 === 0 ? 3 : 2);
    this.#sides = [...this.#lineage.schemas.keys()];
    this.#newest = this.#sides.at(-1)!;
    this.#versions = this.#sides.map((side) => this.#define("Thing", side, side));
    this.#storedAs = this.#sides.map((storage) => this.#define("Thing", this.#newest, storage));
    this.#judges = this.#sides.map((side) => this.#define(`Judge${side}`, side));
  }

  /** @param storage without it, the kind has only one version */
  #define(kind: string, side: Side, storage?: Side): Collection<Value> {
    const [up, down] = this.#lineage.steps[side - 1] ?? [];
    const previous = up &&
      storage !== undefined && {
        of: this.#define(kind, side - 1, storage),
        up: ({ spec }: Value) => ({ spec: up(spec) }),
        down: ({ spec }: Value) => ({ spec: down!(spec) }),
        storage: storage < side,
      };
    return customResource({
      group: `case${this.#number}.example.com`,
      kind,
      plural: `${kind.toLowerCase()}s`,
      version: `v${side + 1}`,
      spec: standard(this.#lineage.schemas[side]!),
      previous: (previous || undefined) as Value,
    });
  }

  #anySide(): Side {
    return this.#evolution.pick(this.#sides);
  }

  #otherThan(side: Side): Side {
    return this.#evolution.pick(this.#sides.filter((each) => each !== side));
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    const labels = { "pod-security.kubernetes.io/enforce": "baseline" };
    await cluster.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "ops", labels } });
    await cluster.apply([this.#versions[0], ...this.#judges].map((each) => each.crd));
    const earlier = await this.#create("earlier", 0, 2);
    await this.#deploy(this.#evolution.pick(this.#storedAs));
    if (!(await cluster.in("v1/Namespace").get("ops")).metadata.labels?.[Object.keys(labels)[0]!])
      this.#violate("the manifests change only what is the operator's", "ops has lost its label");
    await this.#checkEarlier(earlier);
    for (let i = 0; i < OBJECTS; i++) await this.#createAndRead(`o${i}`, this.#anySide());
    for (const name of this.#names) {
      await this.#checkViews(name);
      for (let i = 0; i < EDITS; i++) await this.#checkEdit(name, this.#anySide());
      await this.#checkAnnotations(name, this.#anySide());
      await this.#checkViews(name);
    }
    await this.#checkApply(this.#anySide());
    await this.#checkReconciled();
    for (const side of this.#sides) await this.#checkWithdrawal(side);
    await this.#checkMove("moved", 0);
    await this.#checkChecker();
    await this.#checkDeletions();
    await this.#stop();
  }

  /** @param lags whether the old pod runs for a while with the new CRD, as in a slow rollout */
  async #deploy(of: Collection<Value>, more?: object, lags = false): Promise<void> {
    const cluster = this.#cluster;
    const reconcile = async ({ metadata }: Value) => void this.#reconciled.add(metadata.name);
    const operator = { of, reconcile, ...more };
    const identity = { name: `case${this.#number}`, namespace: "ops", image: "things:1" };
    const manifests = manifestsOf(operator, identity);
    if (lags) {
      await cluster.apply(manifests.items.filter(({ kind }) => CRD.endsWith(`/${kind}`)));
      await cluster.clock.advance(1000);
    }
    await this.#stop();
    const end = new AbortController();
    const running = operate(await cluster.install(manifests), operator, end.signal).catch((error) =>
      this.#violate("the operator keeps running", error.message),
    );
    this.#stop = () => {
      end.abort();
      return running;
    };
  }

  #violate(law: string, detail: string): void {
    this.violations.getOrInsert(law, `case ${this.#number}: ${detail.slice(0, 8000)}`);
  }

  #in(side: Side) {
    return this.#cluster.in(this.#versions[side] as Collection<Value>, "default");
  }

  /** Undefined for a version in which it cannot be read. */
  #views(name: string): Promise<Value[]> {
    return Promise.all(
      this.#sides.map((side) =>
        this.#in(side)
          .get(name)
          .catch(() => undefined),
      ),
    );
  }

  /** Resolves with whether it was accepted. Refusing everything would keep the laws too. */
  async #write(request: Promise<unknown>, mayBeRefused: boolean, story = ""): Promise<boolean> {
    const error = await request.then(() => undefined, String);
    if (error && !mayBeRefused)
      this.#violate("an ordinary write is accepted", `${error}; ${story}`);
    this.counts[error ? "refused" : "accepted"]++;
    return !error;
  }

  /** Whether other controllers have finalizers on it. */
  #isHeld(name: string): boolean {
    return name === "d0" || (this.#unusual.has(name) && name !== "earlier");
  }

  /** @param rarity one in so many specs is large, and one in two has values beyond a bound */
  #generate(side: Side, rarity: number) {
    const evolution = this.#evolution;
    const before = { ...evolution.spoiled };
    evolution.inflates = evolution.below(rarity) === 0;
    evolution.spoils = evolution.below(2) === 0;
    const spec = this.#lineage.generate(side);
    Object.assign(evolution, { inflates: false, spoils: false });
    const isLarge = JSON.stringify(spec).length > 20_000;
    return {
      spec,
      isUnusual: isLarge || evolution.spoiled.all > before.all,
      mayFail: isLarge || evolution.spoiled.unmapped > before.unmapped,
    };
  }

  /** Resolves with the stored spec, unless it was refused. */
  async #create(name: string, side: Side, rarity = 8): Promise<Value> {
    const { spec, isUnusual, mayFail } = this.#generate(side, rarity);
    if (isUnusual) this.#unusual.add(name);
    const finalizers = this.#isHeld(name) ? FINALIZERS : [];
    const request = this.#in(side).create({ metadata: { name, finalizers }, spec });
    if (!(await this.#write(request, mayFail))) return undefined;
    this.#names.push(name);
    return await this.#judged(side, spec);
  }

  /** The spec with its defaults, or undefined if the schema refuses it. */
  #judged(side: Side, spec: Value): Promise<Value> {
    return this.#cluster
      .in(this.#judges[side] as Collection<Value>, "default")
      .create({ metadata: { name: "a" }, spec }, { dryRun: true })
      .then(
        (object) => object.spec,
        () => undefined,
      );
  }

  /** What the author's functions make of a spec, or undefined if they cannot. */
  async #meaningOf(spec: Value, from: Side, to: Side): Promise<Value> {
    if (from === to) return await this.#judged(to, spec);
    const next = from + Math.sign(to - from);
    const convert = from < to ? this.#lineage.steps[from]![0] : this.#lineage.steps[next]![1];
    const result = await Promise.try(convert, sorted(spec)).catch(() => undefined);
    return result && this.#meaningOf((await this.#judged(next, result)) ?? result, next, to);
  }

  /** Resolves with the versions in which it cannot be read. */
  async #checkReads(name: string, spec: Value, side: Side): Promise<Side[]> {
    const views = await this.#views(name);
    for (const [each, view] of views.entries()) {
      const meaning = await this.#meaningOf(spec, side, each);
      if (view && !deepEqual(view.spec, meaning))
        this.#violate(
          "a read is right or fails",
          `${brief(spec)} of v${side + 1} is ${brief(view.spec)} in v${each + 1}, and not ${brief(meaning)}`,
        );
    }
    return this.#sides.filter((each) => !views[each]);
  }

  async #createAndRead(name: string, side: Side): Promise<void> {
    const spec = await this.#create(name, side);
    if (spec && (await this.#checkReads(name, spec, side)).length > 0)
      this.#violate("every served version can show a stored object", brief(spec));
  }

  /** It was stored before the other versions were added. */
  async #checkEarlier(spec: Value): Promise<void> {
    const name = "earlier";
    const failing = await this.#checkReads(name, spec, 0);
    if (failing.length === 0) return;
    const law = "an object that cannot be converted is named, and can be repaired";
    if (failing.includes(0)) this.#violate(law, "it cannot be read as it is stored");
    for (const side of failing) {
      const error = await this.#in(side).list().then(brief, String);
      if (!error.includes("default/earlier")) this.#violate(law, error);
    }
    const repair = [{ op: "add", path: "/spec", value: this.#lineage.generate(0) }];
    const isDeleted = this.#evolution.below(2) === 0;
    if (isDeleted) this.#names.pop();
    const request = isDeleted ? this.#in(0).delete(name) : this.#in(0).patch(name, "json", repair);
    await request.catch((error: Error) => this.#violate(law, error.message));
    // The operator's list is repeated with a backoff.
    await this.#cluster.clock.advance(60_000);
  }

  async #checkReconciled(): Promise<void> {
    const law = "every stored object is listed and reconciled";
    for (const side of this.#sides)
      await this.#in(side)
        .list()
        .catch((error) => this.#violate(law, error.message));
    await this.#cluster.clock.advance(10);
    const missed = this.#names.find((name) => !this.#reconciled.has(name));
    if (missed) this.#violate(law, missed);
  }

  async #checkChecker(): Promise<void> {
    const error = await checkConversions(this.#storedAs[0]).then(() => "", String);
    if (Boolean(error) !== this.#evolution.hasUnmappedBound)
      this.#violate(
        "checkConversions fails just if a version refuses what another allows",
        error || brief(this.#lineage.schemas),
      );
  }

  async #checkFit(views: Value[], law: string): Promise<void> {
    for (const [side, view] of views.entries())
      if (!view || !(await this.#judged(side, view.spec)))
        this.#violate(law, `v${side + 1}: ${brief(view?.spec)}`);
  }

  async #checkViews(name: string): Promise<void> {
    await this.#checkFit(await this.#views(name), "every result fits its version's schema");
    for (const side of this.#sides) {
      const before = await this.#views(name);
      if (!before[side]) continue;
      await this.#write(this.#in(side).update(before[side]), false);
      const specs = [before, await this.#views(name)].map((views) => views.map((v) => v?.spec));
      if (!deepEqual(specs[0], specs[1]))
        this.#violate(
          "reading an object and writing it back changes nothing",
          `v${side + 1}: ${brief(specs[0])} became ${brief(specs[1])}`,
        );
    }
  }

  /** Changes a string, adds or moves an item, or removes something and returns it. */
  #edit(spec: Value): Value {
    const evolution = this.#evolution;
    const nodes = nodesOf(spec).slice(1, 200);
    if (nodes.length === 0) return undefined;
    const [path, value] = evolution.pick(nodes);
    const parent = at(spec, path.slice(0, -1));
    const key = path.at(-1)!;
    if (evolution.below(3) === 0) {
      if (Array.isArray(parent)) parent.splice(Number(key), 1);
      else delete parent[key];
      return value;
    }
    if (isToken(value)) parent[key] = evolution.token();
    else if (Array.isArray(value) && evolution.below(2)) value.reverse();
    else if (Array.isArray(value) && value.length > 0) {
      const renew = (_: string, each: Value): Value =>
        typeof each === "string" ? each.replace(/\d+.*/, evolution.token().slice(1)) : each;
      value.splice(
        evolution.below(value.length + 1),
        0,
        JSON.parse(JSON.stringify(value[0]), renew),
      );
    }
  }

  async #checkEdit(name: string, side: Side): Promise<void> {
    const before = await this.#views(name);
    if (!before[side]) return;
    const edited = structuredClone(before[side]);
    const removed = this.#edit(edited.spec);
    const request = this.#evolution.below(2)
      ? this.#in(side).update(edited)
      : this.#in(side).patch(name, "json", [{ op: "add", path: "/spec", value: edited.spec }]);
    const others = this.#sides.filter((each) => each !== side && before[each]);
    const attempt = `v${side + 1}: ${brief(before[side].spec)} to ${brief(edited.spec)}, over ${brief(others.map((each) => before[each].spec))}`;
    // Only the change of a list can be unclear, and only if something is hidden.
    const now = tokensOf(edited.spec);
    const changed = tokensOf(before[side].spec)
      .keys()
      .find((token) => !now.has(token));
    const mayBeUnclear =
      Boolean(edited.metadata.annotations) &&
      (!changed || others.some((each) => isInList(before[each].spec, changed)));
    const isAccepted = await this.#write(
      request,
      removed !== undefined || mayBeUnclear || this.#unusual.has(name),
      attempt,
    );
    const after = await this.#views(name);
    const story = `${attempt} made ${brief(others.map((each) => after[each]?.spec))}`;
    if (!holdsSame(after[side]?.spec, isAccepted ? edited.spec : before[side].spec))
      this.#violate(
        "an edit is read back, unless it is refused",
        `${brief(after[side]?.spec)}; ${story}`,
      );
    const lost = others.flatMap((each) =>
      lostTokens(before[each].spec, after[each]?.spec, before[side].spec, removed),
    );
    if (lost.length > 0)
      this.#violate(
        "an edit keeps what its version cannot express",
        `${lost.slice(0, 5)}; ${story}`,
      );
  }

  /** Replaces a string in the annotations with what no schema allows there. */
  async #checkAnnotations(name: string, side: Side): Promise<void> {
    const [object] = (await this.#views(name)).slice(side);
    const annotations: Record<string, string> = object?.metadata.annotations ?? {};
    const key = Object.keys(annotations).find((each) => /"t\d+"/.test(annotations[each]!));
    if (!key) return;
    const wrong = this.#evolution.pick(["7", "[[]]", '{"__proto__":{"a":1}}', "true"]);
    annotations[key] = annotations[key]!.replace(/"t\d+"/, wrong);
    await this.#write(this.#in(side).update(object), true);
    await this.#checkFit(await this.#views(name), "an annotation is checked like other input");
  }

  /** Server-side apply converts an object to the version of each of its managers. */
  async #checkApply(side: Side): Promise<void> {
    const other = this.#otherThan(side);
    const name = "applied";
    const spec = this.#lineage.generate(side);
    // The API server prunes differently for a manager that has metadata.
    const metadata = { name, labels: this.#number % 2 ? { app: "a" } : undefined };
    const apply = (manager: string, version: Side, content: object) =>
      this.#cluster.client.named(manager).apply(this.#versions[version]!, { metadata, ...content });
    if (!(await this.#write(apply("ann", side, { spec }), false))) return;
    const labeled = { metadata: { name, labels: { by: "bob" } } };
    await this.#write(apply("bob", other, labeled), false);
    await this.#write(apply("bob", other, labeled), false);
    for (let i = 0; i < EDITS; i++) {
      const before = await this.#in(side).get(name);
      const removed = this.#edit(spec);
      const isValid = Boolean(await this.#judged(side, spec));
      const mayBeRefused = !isValid || Boolean(before.metadata.annotations);
      const story = `v${side + 1} beside v${other + 1}: ${brief(before.spec)} to ${brief(spec)}`;
      if (!(await this.#write(apply("ann", side, { spec }), mayBeRefused, story))) return;
      const stored = (await this.#in(side).get(name)).spec;
      const now = tokensOf(stored);
      const isMissing = [...tokensOf(spec).keys()].some((token) => !now.has(token));
      if (isMissing || [...tokensOf(removed).keys()].some((token) => now.has(token)))
        return this.#violate("an apply stores what it is given", `${story} gave ${brief(stored)}`);
    }
  }

  /** A manager stops applying its fields, after another has added its own in the other version. */
  async #checkWithdrawal(side: Side): Promise<void> {
    const other = this.#otherThan(side);
    const name = `withdrawn${side}`;
    const apply = (spec: Value) =>
      this.#cluster.client.named("ann").apply(this.#versions[side]!, { metadata: { name }, spec });
    const spec = this.#lineage.generate(side);
    await apply(spec);
    const added = withoutFields(
      this.#lineage.generate(other),
      (await this.#in(other).get(name)).spec,
    );
    await this.#write(this.#in(other).patch(name, "merge", { spec: added }), true);
    const shared = (await this.#in(other).get(name)).spec;
    const story = `v${side + 1}: ${brief(spec)} beside ${brief(added)} of v${other + 1}`;
    // The other manager may have added to a list that this one replaces.
    const isShared = holdsSame(
      (await this.#in(side).get(name)).spec,
      await this.#judged(side, spec),
    );
    await this.#write(apply(spec), !isShared, story);
    const kept = tokensOf((await this.#in(other).get(name)).spec);
    if (
      isShared &&
      tokensOf(shared)
        .keys()
        .some((token) => !kept.has(token))
    )
      this.#violate("an apply keeps the fields of other managers", story);
    const error = await apply(Object.fromEntries(Object.entries(spec).slice(0, 1))).then(
      () => "",
      String,
    );
    if (error.includes('"null"')) this.#violate("no error is about a null that nobody sent", error);
  }

  /** A manager goes on in the newest version, with values that its old one may lack. */
  async #checkMove(name: string, side: Side): Promise<void> {
    const apply = (version: Side, spec: Value, dryRun = false) =>
      this.#cluster.client
        .named("ann")
        .apply(
          this.#versions[version],
          { metadata: { name: dryRun ? "new" : name }, spec },
          { dryRun },
        );
    const first = this.#lineage.generate(side);
    await apply(side, first);
    const { spec } = this.#generate(this.#newest, 8);
    const isNewAccepted = await this.#write(apply(this.#newest, spec, true), true);
    const isHiding = Boolean((await this.#in(this.#newest).get(name)).metadata.annotations);
    const error = await apply(this.#newest, spec).then(() => "", String);
    if (error && isNewAccepted && !(isHiding && error.includes("hidden")))
      this.#violate(
        "an apply can move to a new version",
        `${error}; ${brief(first)} to ${brief(spec)}`,
      );
    const stored = error || (await this.#in(this.#newest).get(name)).spec;
    if (
      !error &&
      tokensOf(spec)
        .keys()
        .some((token) => !tokensOf(stored).has(token))
    )
      this.#violate("an apply stores what it is given", `${brief(spec)} gave ${brief(stored)}`);
  }

  /** Resolves with whether the cluster and the operator have brought it about. */
  #reaches(law: string, condition: () => Promise<void>): Promise<boolean> {
    return eventually(condition).then(
      () => true,
      (error) => {
        this.#violate(law, error.message);
        return false;
      },
    );
  }

  async #checkDeletions(): Promise<void> {
    const cluster = this.#cluster;
    const evolution = this.#evolution;
    const finalize = async ({ metadata, spec }: Value) =>
      void this.#finalized.set(metadata.name, spec);
    const newest = this.#newest;
    await this.#deploy(this.#storedAs[newest], { finalize });
    await this.#checkMove("moved-later", newest - 1);
    for (const name of ["d0", "d1", "d2"]) await this.#create(name, newest, 2);
    const before = new Map<string, Value[]>();
    for (const name of this.#names.filter((each) => this.#isHeld(each))) {
      await this.#reaches("every stored object is listed and reconciled", async () => {
        const view = before.set(name, await this.#views(name)).get(name)![newest];
        expect(view.metadata.finalizers).not.toEqual(FINALIZERS);
      });
    }
    const checkKept = async (name: string, law: string): Promise<void> => {
      const views = await this.#views(name);
      for (const [side, view] of before.get(name)!.entries())
        if (!deepEqual(view?.spec, views[side]?.spec))
          this.#violate(law, `${name}: ${brief(view?.spec)} became ${brief(views[side]?.spec)}`);
    };

    await this.#deploy(evolution.pick(this.#storedAs), { finalize }, evolution.below(2) === 0);
    for (const name of before.keys()) {
      await checkKept(name, "moving the storage loses nothing");
      // The others go with their CRD, for which no admission webhook is called.
      if (evolution.below(3) === 0) continue;
      const propagationPolicy = evolution.pick(["Background", "Foreground"] as const);
      await this.#write(this.#in(this.#anySide()).delete(name, { propagationPolicy }), false);
    }
    const crd = `things.${this.#versions[0]!.group}`;
    await cluster.in(CRD).delete(crd);

    for (const [name, views] of before) {
      const view = views[newest];
      const isFinalized = await this.#reaches("a deletion finishes", async () => {
        const { finalizers, deletionTimestamp } = (await this.#in(newest).get(name)).metadata;
        expect([finalizers, typeof deletionTimestamp]).toEqual([FINALIZERS, "string"]);
      });
      if (!isFinalized) return;
      const spec = this.#finalized.get(name);
      if (!deepEqual(spec, view.spec))
        this.#violate("finalize gets the whole object", `${brief(spec)} for ${brief(view.spec)}`);
      for (const i of FINALIZERS.keys()) {
        await checkKept(name, "a deletion loses nothing while finalizers remain");
        const metadata = { finalizers: FINALIZERS.slice(i + 1) };
        await this.#write(this.#in(this.#anySide()).patch(name, "merge", { metadata }), false);
      }
    }
    await this.#reaches("a deletion finishes", () =>
      expect(cluster.in(CRD).get(crd)).rejects.toThrow("not found"),
    );
  }
}

test("conversions keep their laws", async () => {
  using _ = { [Symbol.dispose]: setLogWriter(() => {}) };
  const violations = new Map<string, string[]>();
  let accepted = 0;
  let refused = 0;
  for (let number = seed; number < seed + CASES; number++) {
    await using cluster = await Cluster.start();
    const each = new Case(cluster, number);
    await each.run();
    for (const [law, detail] of each.violations) violations.getOrInsert(law, []).push(detail);
    accepted += each.counts.accepted;
    refused += each.counts.refused;
  }
  const report = [...violations].map(([law, details]) => [
    `${law} (broken in ${details.length} cases)`,
    details.slice(0, 3),
  ]);
  expect(Object.fromEntries(report)).toEqual({});
  expect(refused).toBeLessThan(accepted / 2);
}, 600_000);
