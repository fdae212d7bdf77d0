// The OpenAPI documents of the apiserver, built when first asked for. A document is a list of
// encoded parts, one for each kind's paths and one for each schema. Parts are cached separately, so
// a changed CRD rebuilds only its own parts. The build yields to other requests between parts.

import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import { hexDigest } from "../../platform/hash.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import {
  needsOpenApiConversion,
  type RemoteSwagger,
  type RemoteVersion,
} from "../discovery/remote-discovery.ts";
import type { Kind } from "../kinds/model/kind.ts";
import { apiVersion } from "../object.ts";
import { type MessageSchema, messageSchema, schemaForVersion, schemaText } from "../schema.ts";
import { type KubernetesVersion, releaseOf } from "../version.ts";
import { annotationsText } from "./annotations.ts";
import { docsText } from "./docs.ts";
import { type Format, v2Json, v2Protobuf, v3Json } from "./formats.ts";
import type { v2MediaTypes } from "./media.ts";
import { pathsOf } from "./operations.ts";
import { v3TextOf } from "./remote-v3.ts";
import { definitionBuilder, PATCH_NAME, publishedName, reachableMessages } from "./schemas.ts";
import { versionDocument } from "./version.ts";

export interface Document {
  /** The document's bytes, in chunks. */
  readonly parts: readonly Uint8Array[];
  /** For ETag and ?hash=, upper-case hex. */
  readonly hash: string;
}

/**
 * The bounds of a time slice in milliseconds. After each slice, the build yields to the event loop.
 */
const [MIN_SLICE, MAX_SLICE] = [10, 50];

/** "api/v1" or "apis/apps/v1": the key of a group version in /openapi/v3. */
const pathOf = (gv: { group: string; version: string }) =>
  `${gv.group === "" ? "api" : "apis"}/${apiVersion(gv)}`;

const sha = (text: string) => hexDigest("sha512", text).toUpperCase();

const documentOf = (text: string): Document => ({ parts: [Buffer.from(text)], hash: sha(text) });

/**
 * Maps items in time slices, yielding to other requests. Items are immutable, so each result is
 * cached with its item.
 */
async function cachedMap<K extends object, V>(
  items: Iterable<K>,
  cache: WeakMap<K, V>,
  make: (item: K) => V,
): Promise<V[]> {
  const results: V[] = [];
  let sliceEnd = performance.now() + MIN_SLICE;
  for (const item of items) {
    if (!cache.has(item)) cache.set(item, make(item));
    results.push(cache.get(item)!);
    const pausedAt = performance.now();
    if (pausedAt < sliceEnd) continue;
    await nextTurn();
    // Work for as long as the other requests took. With short slices, a busy server would not
    // finish before kubectl times out.
    const now = performance.now();
    sliceEnd = now + Math.min(Math.max(now - pausedAt, MIN_SLICE), MAX_SLICE);
  }
  return results;
}

/** Upstream defines these for every built-in group version, for its discovery and watch paths. */
const sharedSchemas = ["APIResourceList", "WatchEvent"].map((name) =>
  messageSchema(`k8s.io.apimachinery.pkg.apis.meta.v1.${name}`),
);

class Builder {
  readonly #format: Format;
  readonly #paths = new WeakMap<Kind, { part: Uint8Array; schemas: MessageSchema[] }>();
  readonly #definitions = new WeakMap<MessageSchema, Uint8Array>();

  constructor(format: Format) {
    this.#format = format;
  }

  async build(
    kinds: readonly Kind[],
    version: KubernetesVersion,
    remote: readonly RemoteSwagger[] = [],
  ): Promise<Uint8Array[]> {
    const format = this.#format;
    const paths = await cachedMap(kinds, this.#paths, (kind) => {
      const all = pathsOf(kind).sort((a, b) => (a.path < b.path ? -1 : 1));
      const bodies = all.flatMap((path) =>
        path.operations.flatMap((operation) => [operation.body, operation.response]),
      );
      return {
        part: format.paths(all),
        schemas: [...new Set(bodies.filter((body) => typeof body === "object"))],
      };
    });
    const define = definitionBuilder(format.dialect, kinds, version);
    const roots = [
      ...paths.flatMap((p) => p.schemas),
      ...(kinds.some((kind) => !kind.definition) ? sharedSchemas : []),
    ];
    const schemas = [
      ...reachableMessages(roots.map((schema) => schemaForVersion(version, schema))),
    ].sort((a, b) => (a.name < b.name ? -1 : 1));
    // Deduplicate by definition name, because a custom kind can have the same name as a built-in
    // schema.
    const schemasByName = new Map(
      schemas.map((schema) => [publishedName(schema, format.dialect), schema]),
    );
    const definitions = await cachedMap(schemasByName.values(), this.#definitions, (s) =>
      format.definition(publishedName(s, format.dialect), define(s)),
    );
    // Of definitions with one name, such as ObjectMeta, this server's is kept.
    const added = new Map(remote.flatMap((part) => Object.entries(part.definitions)));
    for (const name of [...schemasByName.keys(), PATCH_NAME]) added.delete(name);
    return format.document(
      releaseOf(version),
      [...paths.map((p) => p.part), ...remote.map((part) => format.pathItems(part.paths))],
      [...definitions, ...added.entries().map((entry) => format.definition(...entry))],
    );
  }
}

const builders = {
  v2Json: new Builder(v2Json),
  v2Protobuf: new Builder(v2Protobuf),
  v3: new Builder(v3Json),
};
const kindHashes = new WeakMap<Kind, string>();
let builtinHash: string | undefined;

/** The documents for one set of served resources. Create a new one when they change. */
export class OpenApi {
  readonly #resources: ReadonlyMap<string, Kind[]>;
  readonly #version: KubernetesVersion;
  readonly #built = new Map<string, Promise<Document>>();
  readonly #remote: readonly RemoteVersion[];

  constructor(
    resources: Iterable<Kind>,
    version: KubernetesVersion,
    remote: Iterable<RemoteVersion> = [],
  ) {
    this.#remote = [...remote].filter(({ swagger }) => swagger);
    this.#version = version;
    this.#resources = Map.groupBy(resources, pathOf);
  }

  #cached(key: string, build: () => Promise<Document>): Promise<Document> {
    if (!this.#built.has(key)) this.#built.set(key, build());
    return this.#built.get(key)!;
  }

  #kindHashes(kinds: readonly Kind[]): Promise<string[]> {
    return cachedMap(kinds, kindHashes, (kind) =>
      sha(
        stringifyJson({
          ...kind,
          definition: kind.definition?.spec ?? kind.schema.customShape?.openApiSchema(3),
        }),
      ),
    );
  }

  /**
   * Hashes a document's inputs, so that the /openapi/v3 index can list the hash without building
   * the document.
   */
  async #hash(kinds: readonly Kind[], format = ""): Promise<string> {
    builtinHash ??= sha(schemaText() + docsText() + annotationsText());
    return sha([builtinHash, this.#version, format, ...(await this.#kindHashes(kinds))].join());
  }

  /** /openapi/v3 */
  v3Index(): Promise<Document> {
    return this.#cached("v3", async () => {
      // Hash all groups in one pass, so that small ones share a time slice.
      await this.#kindHashes([...this.#resources.values()].flat());
      const paths: Record<string, object> = {};
      for (const path of [...this.#resources.keys()].sort())
        paths[path] = {
          serverRelativeURL: `/openapi/v3/${path}?hash=${await this.#hash(this.#resources.get(path)!)}`,
        };
      const { hash } = documentOf(versionDocument(this.#version));
      paths.version = { serverRelativeURL: `/openapi/v3/version?hash=${hash}` };
      return documentOf(JSON.stringify({ paths }));
    });
  }

  /** /openapi/v3/PATH as JSON, for a path such as "apis/apps/v1"; undefined if it is not served. */
  async v3(path: string): Promise<Document | undefined> {
    if (path === "version") return documentOf(versionDocument(this.#version));
    const remote = this.#remote.find((one) => pathOf(one) === path);
    if (remote && needsOpenApiConversion(remote))
      return this.#cached(`v3/${path}`, async () => ({
        parts: [Buffer.from(v3TextOf(remote.swagger!, releaseOf(this.#version)))],
        hash: remote.swagger!.hash,
      }));
    const kinds = this.#resources.get(path);
    if (!kinds) return undefined;
    return this.#cached(`v3/${path}`, async () => ({
      parts: await builders.v3.build(kinds, this.#version),
      hash: await this.#hash(kinds),
    }));
  }

  /** /openapi/v2 */
  v2(mediaType: (typeof v2MediaTypes)[number] = "application/json"): Promise<Document> {
    const builder = mediaType === "application/json" ? builders.v2Json : builders.v2Protobuf;
    return this.#cached(mediaType, async () => {
      const replaced = new Set(this.#remote.map(pathOf));
      const kinds = [...this.#resources].flatMap(([path, all]) => (replaced.has(path) ? [] : all));
      const remote = this.#remote.map(({ swagger }) => swagger!);
      return {
        parts: await builder.build(kinds, this.#version, remote),
        hash: await this.#hash(kinds, mediaType + remote.map(({ hash }) => hash).join()),
      };
    });
  }
}
