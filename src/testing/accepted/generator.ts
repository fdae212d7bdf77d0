// Writes mutated objects of every kind that a node or an add-on reads, and keeps those that the API
// accepts. The schemas come from the API server, so it also runs against another release.
import type { KubeObject } from "../../api/object.ts";
import { StatusError } from "../../api/status.ts";
import { type Collection, collection, namespaces } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { seed as firstSeed, seeded } from "../seed.ts";
import { Mutator, type Schema } from "./mutate.ts";
import { type Draft, type KindSamples, kindSamples, type Scene } from "./samples.ts";
import { Random } from "./values.ts";

export interface Target {
  nodes: readonly string[];
  /** The addresses of the nodes, and of Services that all applications need. */
  addresses: readonly string[];
  /** Whether other applications run beside the objects. */
  isLive: boolean;
}

interface ServedKind extends KindSamples {
  collection: Collection;
  mutator: Mutator;
  hasStatus: boolean;
}

interface Discovery {
  resources: { name: string; kind: string; namespaced: boolean }[];
}

async function servedKindsOf(api: ApiTransport, apiVersion: string): Promise<ServedKind[]> {
  const path = apiVersion === "v1" ? "/api/v1" : `/apis/${apiVersion}`;
  const { paths } = (await api.raw("/openapi/v3")) as { paths: object };
  if (!(path.slice(1) in paths)) return [];
  const { resources } = (await api.raw(path)) as Discovery;
  const { components } = (await api.raw(`/openapi/v3${path}`)) as {
    components: { schemas: Record<string, Schema> };
  };
  const [version, group = ""] = apiVersion.split("/").reverse();
  return kindSamples
    .filter((row) => row.apiVersion === apiVersion)
    .map((row) => {
      const { name, namespaced } = resources.find(
        (each) => each.kind === row.kind && !each.name.includes("/"),
      )!;
      return {
        ...row,
        collection: collection(
          group,
          version!,
          name,
          row.kind,
          namespaced ? "Namespaced" : "Cluster",
        ),
        mutator: new Mutator(components.schemas, row.kind),
        hasStatus: resources.some((each) => each.name === `${name}/status`),
      };
    });
}

/**
 * Concurrent writes. Components sync once for many of them, which saves much of the test's time. The
 * first waves are small, because an object can refer only to those of earlier waves.
 */
const waveSizes = { first: 50, last: 350 };
/** About half of the writes are refused. */
const WRITES_PER_OBJECT = 2;

/** What the API server answers to an object that it does not accept. */
const refusals = [400, 403, 404, 409, 422];

function ignoreRefusal(error: unknown): undefined {
  if (error instanceof StatusError && refusals.includes(error.status.code ?? 0)) return undefined;
  throw error;
}

/** The objects of one seed. They have a namespace of their own, and refer to each other. */
export class Batch implements AsyncDisposable {
  readonly namespace: string;
  readonly #api: ApiTransport;
  readonly #seed: number;
  readonly #target: Target;
  readonly #random: Random;
  readonly #stored = new Map<ServedKind, Map<string, KubeObject>>();
  #nameCount = 0;

  constructor(api: ApiTransport, target: Target, seed: number) {
    this.#api = api;
    this.#seed = seed;
    this.#target = target;
    this.#random = new Random(seeded(seed));
    this.namespace = `odd-${seed}`.padEnd(seed % 2 === 0 ? 63 : 0, "x");
  }

  /** The stored objects, with their apiVersion and kind. */
  get objects(): KubeObject[] {
    return [...this.#stored.values()].flatMap((objects) => [...objects.values()]);
  }

  /** Writes until the API has accepted at least this many new or changed objects. */
  async fill(kinds: readonly ServedKind[], count: number): Promise<void> {
    await this.#api.create(namespaces, { metadata: { name: this.namespace } });
    await this.#api
      .create(
        { group: "", version: "v1", resource: "serviceaccounts", namespace: this.namespace },
        { metadata: { name: "default" } },
      )
      .catch(ignoreRefusal);
    const weighted = kinds.flatMap((kind) => Array<ServedKind>(kind.weight ?? 1).fill(kind));
    for (let accepted = 0; accepted < count;) {
      const length = Math.min(
        waveSizes.first + WRITES_PER_OBJECT * accepted,
        waveSizes.last,
        WRITES_PER_OBJECT * (count - accepted) + waveSizes.first,
      );
      const wave = Array.from({ length }, () => this.#random.pick(weighted));
      const written = await Promise.all(wave.map((kind) => this.#write(kind)));
      for (const [i, object] of written.entries()) {
        if (!object) continue;
        this.#stored.get(wave[i]!)!.set(object.metadata.name!, object);
        accepted++;
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const [{ collection }, objects] of this.#stored)
      if (!collection.namespaced)
        await Promise.all(
          objects
            .keys()
            .map((name) => this.#api.delete({ ...collection, name }).catch(ignoreRefusal)),
        );
    await this.#api.delete({ ...namespaces, name: this.namespace });
  }

  #sceneFor({ collection }: ServedKind): Scene {
    const random = this.#random;
    const { nodes, addresses, isLive } = this.#target;
    return {
      random,
      // An administrator who gives the cluster's own addresses away gets what they asked for.
      sharedAddresses: collection.namespaced || !isLive ? addresses : [],
      namespace: this.namespace,
      node: () => random.pick(nodes),
      named: (kind) => {
        const objects = this.#stored.entries().find(([each]) => each.kind === kind)?.[1];
        return random.pick([...(objects?.keys() ?? [])].slice(-24)) ?? "missing";
      },
    };
  }

  #newName({ settingNames, collection }: ServedKind): string {
    const index = this.#nameCount++;
    if (settingNames && !this.#target.isLive) return this.#random.pick(settingNames);
    const name = collection.namespaced ? `o${index}` : `o${index}-${this.#seed}`;
    if (this.#random.chance(0.9)) return name;
    return this.#random.pick([name.padEnd(63, "x"), `${name.padEnd(252, "x.")}x`]);
  }

  /** Resolves with undefined if the API refuses the object. All choices precede the first `await`. */
  async #write(kind: ServedKind): Promise<KubeObject | undefined> {
    const random = this.#random;
    const scene = this.#sceneFor(kind);
    const stored = this.#stored.getOrInsertComputed(kind, () => new Map());
    const { metadata, ...fields } = structuredClone(kind.sample(scene));
    const draft: Draft = { metadata: { ...metadata }, ...fields };
    for (let edits = 1 + random.below(3); edits > 0; edits--) kind.mutator.mutate(draft, scene);
    if (this.#target.isLive) kind.confine?.(draft, scene);
    const isChange = stored.size > 0 && random.chance(0.15);
    const name: string = isChange
      ? random.pick([...stored.keys()])
      : (draft.metadata.name ?? this.#newName(kind));
    const typeMeta = { apiVersion: kind.apiVersion, kind: kind.kind };
    const object = { ...typeMeta, ...draft, metadata: { ...draft.metadata, name } };
    const target = {
      ...kind.collection,
      ...(kind.collection.namespaced && { namespace: this.namespace }),
    };
    let written = await (stored.has(name)
      ? this.#api.patch({ ...target, name }, "merge", object)
      : this.#api.create(target, object)
    ).catch(ignoreRefusal);
    if (!written) return undefined;
    if (kind.hasStatus && draft.status)
      written =
        (await this.#api
          .patch({ ...target, name, subresource: "status" }, "merge", { status: draft.status })
          .catch(ignoreRefusal)) ?? written;
    return { ...written, ...typeMeta };
  }
}

/** The kinds of `kindSamples` that the API server has. */
export async function servedKinds(api: ApiTransport): Promise<ServedKind[]> {
  const apiVersions = new Set(kindSamples.map(({ apiVersion }) => apiVersion));
  const kinds = await Promise.all([...apiVersions].map((each) => servedKindsOf(api, each)));
  return kinds.flat();
}

const BATCH_SIZE = 1000;

/** The batches that hold KUBUN_CASES objects, from KUBUN_SEED on. */
export function batches(defaultCases: number): [seed: number, size: number][] {
  const cases = Number(process.env.KUBUN_CASES ?? defaultCases);
  return Array.from({ length: Math.ceil(cases / BATCH_SIZE) }, (_, i) => [
    firstSeed + i,
    Math.min(BATCH_SIZE, cases - i * BATCH_SIZE),
  ]);
}
