// The laws of conversion, for generated schemas, conversions, objects, edits, moves of the storage
// version and deletions. The API server is the only judge: the test knows nothing about how an
// operator keeps what a version cannot express.
// `KUBUN_SEED=N KUBUN_CASES=1` repeats case N.
//
// @integration
import { expect, test } from "bun:test";
import { deepEqual, isComposite, isObject } from "../api/equal.ts";
import { setLogWriter } from "../platform/log.ts";
import { seed, seeded } from "../testing/seed.ts";
import { eventually } from "../testing/until.ts";
import { Cluster, type Collection, customResource, manifestsOf, operate } from "./mod.ts";
import {
  type Change,
  Evolution,
  type Side,
  schemaOf,
  type Value,
} from "./testing/evolved-schemas.ts";

const CASES = Number(process.env.KUBUN_CASES ?? 8);
const OBJECTS = 4;
const EDITS = 5;
const sides: readonly Side[] = [0, 1];
/** Other controllers' finalizers. Removing the last one would store nothing. */
const FINALIZERS = ["example.com/first", "example.com/second"];
const CRD = "apiextensions.k8s.io/v1/CustomResourceDefinition";

type Path = string[];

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

const isStandIn = (view: Value): boolean =>
  Boolean(view?.metadata.labels?.["operator.kubun.dev/conversion"]);

const standard = (schema: Record<string, unknown>) => ({
  "~standard": { jsonSchema: { input: () => schema, output: () => schema } },
});

class Case {
  readonly violations = new Map<string, string>();
  readonly counts = { accepted: 0, refused: 0 };
  readonly #cluster: Cluster;
  readonly #number: number;
  readonly #evolution: Evolution;
  readonly #change: Change;
  readonly #versions: Collection<Value>[];
  /** The newest version, with each side as the storage version. */
  readonly #storedAs: Collection<Value>[];
  /** Kinds of one version, with the same schemas. */
  readonly #judges: Collection<Value>[];
  readonly #reconciled = new Set<string>();
  /** The spec that `finalize` got, by name. */
  readonly #finalized = new Map<string, Value>();
  /** The objects that are large, or have a value that one version refuses. */
  readonly #unusual = new Set<string>();
  readonly #names: string[] = [];
  #stop = async (): Promise<void> => {};

  constructor(cluster: Cluster, number: number) {
    this.#cluster = cluster;
    this.#number = number;
    this.#evolution = new Evolution(seeded(number));
    this.#change = this.#evolution.object(2);
    const group = `case${number}.example.com`;
    const define = (kind: string, side: Side, more?: object): Collection<Value> =>
      customResource({
        group,
        kind,
        plural: `${kind.toLowerCase()}s`,
        version: `v${side + 1}`,
        spec: standard(schemaOf(this.#change, side)),
        ...more,
      });
    const [up, down] = this.#change.convert;
    const of = define("Thing", 0);
    const previous = {
      of,
      up: ({ spec }: Value) => ({ spec: up(spec) }),
      down: ({ spec }: Value) => ({ spec: down(spec) }),
    };
    this.#storedAs = sides.map((side) =>
      define("Thing", 1, { previous: { ...previous, storage: side === 0 } }),
    );
    this.#versions = [of, this.#evolution.pick(this.#storedAs)];
    this.#judges = sides.map((side) => define(`Judge${side}`, side));
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.apply([this.#versions[0], ...this.#judges].map((each: Value) => each.crd));
    await this.#create("earlier", 0, 2);
    await this.#deploy(this.#versions[1]!);
    await this.#checkIsolation();
    for (let i = 0; i < OBJECTS; i++) await this.#create(`o${i}`, this.#evolution.pick(sides));
    for (const name of this.#names) {
      await this.#checkViews(name);
      for (let i = 0; i < EDITS; i++) await this.#checkEdit(name, this.#evolution.pick(sides));
      await this.#checkAnnotations(name, this.#evolution.pick(sides));
      await this.#checkViews(name);
    }
    await this.#checkApply(this.#evolution.pick(sides));
    await this.#checkIsolation();
    for (const side of sides) await this.#checkWithdrawal(side);
    await this.#checkDeletions();
    await this.#stop();
  }

  /** @param lags whether the old pod runs for a while with the new CRD, as in a slow rollout */
  async #deploy(of: Collection<Value>, more?: object, lags = false): Promise<void> {
    const cluster = this.#cluster;
    const reconcile = async ({ metadata }: Value) => void this.#reconciled.add(metadata.name);
    const operator = { of, reconcile, ...more };
    const manifests = manifestsOf(operator, { name: `case${this.#number}`, image: "things:1" });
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
    return this.#cluster.in(this.#versions[side]!, "default");
  }

  /** Undefined for a version in which it cannot be read. */
  #views(name: string): Promise<Value[]> {
    return Promise.all(
      sides.map((side) =>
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
    return name === "d0" || this.#unusual.has(name);
  }

  /** @param rarity one in so many objects is large, and one has a value that a version refuses */
  async #create(name: string, side: Side, rarity = 8): Promise<void> {
    const evolution = this.#evolution;
    evolution.inflates = evolution.below(rarity) === 0;
    evolution.spoils = evolution.below(rarity) === 0;
    const spec = this.#change.generate(side);
    Object.assign(evolution, { inflates: false, spoils: false });
    const json = JSON.stringify(spec);
    if (json.length > 20_000 || json.includes("---")) this.#unusual.add(name);
    const finalizers = this.#isHeld(name) ? FINALIZERS : [];
    const request = this.#in(side).create({ metadata: { name, finalizers }, spec });
    if (await this.#write(request, this.#unusual.has(name))) this.#names.push(name);
  }

  async #checkIsolation(): Promise<void> {
    const law = "an object that cannot be converted fails alone";
    for (const side of sides)
      await this.#in(side)
        .list()
        .catch((error) => this.#violate(law, error.message));
    await this.#cluster.clock.advance(10);
    for (const name of this.#names) {
      if (this.#reconciled.has(name) || this.violations.has(law)) continue;
      const { items } = await this.#cluster
        .in("v1/Event")
        .list({ fieldSelector: `involvedObject.name=${name}` });
      const hasEvent = items.some(({ involvedObject }) =>
        involvedObject?.apiVersion?.startsWith(`case${this.#number}.`),
      );
      if (!this.#unusual.has(name)) this.#violate(law, `${name} is not reconciled`);
      else if (!hasEvent) this.#violate("an object that is not reconciled has an Event", name);
    }
  }

  async #checkFit(views: Value[], law: string): Promise<void> {
    for (const side of sides)
      await this.#cluster
        .in(this.#judges[side]!, "default")
        .create({ metadata: { name: "a" }, spec: views[side]?.spec ?? {} }, { dryRun: true })
        .catch((error) => this.#violate(law, error.message));
  }

  async #checkViews(name: string): Promise<void> {
    await this.#checkFit(await this.#views(name), "every result fits its version's schema");
    for (const side of sides) {
      const before = await this.#views(name);
      if (!before[side]) continue;
      await this.#write(this.#in(side).update(before[side]), this.#unusual.has(name));
      const after = await this.#views(name);
      if (!sides.every((each) => deepEqual(before[each]?.spec, after[each]?.spec)))
        this.#violate(
          "reading an object and writing it back changes nothing",
          `v${side + 1}: ${brief(before[1 - side]?.spec)} became ${brief(after[1 - side]?.spec)}`,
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
    const attempt = `v${side + 1}: ${brief(before[side].spec)} to ${brief(edited.spec)}, over ${brief(before[1 - side]?.spec)}`;
    const isAccepted = await this.#write(
      request,
      removed !== undefined || this.#unusual.has(name),
      attempt,
    );
    const after = await this.#views(name);
    const story = `${attempt} made ${brief(after[1 - side]?.spec)}`;
    if (!holdsSame(after[side]?.spec, isAccepted ? edited.spec : before[side].spec))
      this.#violate(
        "an edit is read back, unless it is refused",
        `${brief(after[side]?.spec)}; ${story}`,
      );
    if (!after[1 - side]) return;
    const lost = lostTokens(
      before[1 - side]?.spec,
      after[1 - side].spec,
      before[side].spec,
      removed,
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
    const other: Side = side ? 0 : 1;
    const name = "applied";
    const spec = this.#change.generate(side);
    // The API server prunes differently for a manager that has metadata.
    const metadata = { name, labels: this.#number % 2 ? { app: "a" } : undefined };
    const apply = (manager: string, version: Side, content: object) =>
      this.#cluster.client.named(manager).apply(this.#versions[version]!, { metadata, ...content });
    if (!(await this.#write(apply("ann", side, { spec }), false))) return;
    await this.#write(apply("bob", other, { metadata: { name, labels: { by: "bob" } } }), false);
    for (let i = 0; i < EDITS; i++) {
      const visible = tokensOf((await this.#in(other).get(name)).spec);
      const removed = this.#edit(spec);
      if (!(await this.#write(apply("ann", side, { spec }), removed !== undefined))) return;
      const stored = (await this.#in(side).get(name)).spec;
      const now = tokensOf(stored);
      const dropped = [...tokensOf(removed).keys()];
      // Kubernetes keeps a dropped field that is part of an atomic list in the other version.
      const mustGo = dropped.some((token) => visible.has(token)) ? [] : dropped;
      const isMissing = [...tokensOf(spec).keys()].some((token) => !now.has(token));
      if (isMissing || mustGo.some((token) => now.has(token)))
        return this.#violate(
          "an apply stores what it is given",
          `${brief(spec)} gave ${brief(stored)}`,
        );
    }
  }

  /** A manager stops applying its fields, after another has added its own in the other version. */
  async #checkWithdrawal(side: Side): Promise<void> {
    const other: Side = side ? 0 : 1;
    const name = `withdrawn${side}`;
    const apply = (spec: Value) =>
      this.#cluster.client.named("ann").apply(this.#versions[side]!, { metadata: { name }, spec });
    const spec = this.#change.generate(side);
    await apply(spec);
    const added = withoutFields(
      this.#change.generate(other),
      (await this.#in(other).get(name)).spec,
    );
    await this.#write(this.#in(other).patch(name, "merge", { spec: added }), true);
    const error = await apply(Object.fromEntries(Object.entries(spec).slice(0, 1))).then(
      () => "",
      String,
    );
    if (error.includes('"null"')) this.#violate("no error is about a null that nobody sent", error);
  }

  /** A manager drops the values that kept its object from the version of another manager. */
  async #checkRepair(): Promise<void> {
    const name = "repaired";
    const apply = (manager: string, side: Side, spec: Value) =>
      this.#cluster.client
        .named(manager)
        .apply(this.#versions[side]!, { metadata: { name, labels: { [manager]: "" } }, spec });
    await apply("bob", 0, {});
    Object.assign(this.#evolution, { inflates: true, spoils: true });
    const unusual = this.#change.generate(1);
    Object.assign(this.#evolution, { inflates: false, spoils: false });
    const spec = JSON.parse(JSON.stringify(unusual), (_, each) =>
      typeof each === "string" && each.includes("---") ? undefined : each,
    );
    for (const each of [unusual, spec])
      if (!(await this.#write(apply("ann", 1, each), true))) return;
    const stored = (await this.#in(1).get(name)).spec;
    if (!holdsSame(stored, spec))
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
    await this.#deploy(this.#storedAs[1]!, { finalize });
    await this.#checkRepair();
    for (const name of ["d0", "d1", "d2"]) await this.#create(name, 1, 2);
    const before = new Map<string, Value[]>();
    for (const name of this.#names.filter((each) => this.#isHeld(each))) {
      await eventually(async () => {
        const [, view] = before.set(name, await this.#views(name)).get(name)!;
        if (!isStandIn(view)) expect(view.metadata.finalizers).not.toEqual(FINALIZERS);
      });
    }
    const checkKept = async (name: string, law: string): Promise<void> => {
      const views = await this.#views(name);
      for (const [side, view] of before.get(name)!.entries())
        if (!isStandIn(view) && !deepEqual(view?.spec, views[side]?.spec))
          this.#violate(law, `${name}: ${brief(view?.spec)} became ${brief(views[side]?.spec)}`);
    };

    await this.#deploy(evolution.pick(this.#storedAs), { finalize }, evolution.below(2) === 0);
    for (const name of before.keys()) {
      await checkKept(name, "moving the storage loses nothing");
      // The others go with their CRD, for which no admission webhook is called.
      if (evolution.below(3) === 0) continue;
      const propagationPolicy = evolution.pick(["Background", "Foreground"] as const);
      await this.#write(this.#in(evolution.pick(sides)).delete(name, { propagationPolicy }), false);
    }
    const crd = `things.${this.#versions[0]!.group}`;
    await cluster.in(CRD).delete(crd);

    for (const [name, [, view]] of before) {
      const isFinalized = await this.#reaches("a deletion finishes", async () => {
        const { finalizers, deletionTimestamp } = (await this.#in(1).get(name)).metadata;
        expect([finalizers, typeof deletionTimestamp]).toEqual([FINALIZERS, "string"]);
      });
      if (!isFinalized) return;
      const spec = this.#finalized.get(name);
      if (!isStandIn(view) && !deepEqual(spec, view.spec))
        this.#violate("finalize gets the whole object", `${brief(spec)} for ${brief(view.spec)}`);
      for (const i of FINALIZERS.keys()) {
        await checkKept(name, "a deletion loses nothing while finalizers remain");
        const metadata = { finalizers: FINALIZERS.slice(i + 1) };
        await this.#write(
          this.#in(evolution.pick(sides)).patch(name, "merge", { metadata }),
          false,
        );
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
