// The objects of one kind in etcd. Each write is a compare-and-swap, and an object's resourceVersion
// is the revision of its key.
import { randomUUID } from "node:crypto";
import { parseJson } from "../../../api/codec/exact.ts";
import { deepEqual, isObject } from "../../../api/equal.ts";
import type { KubeList, KubeObject } from "../../../api/object.ts";
import { parseFieldSelector, parseLabelSelector } from "../../../api/rules/selectors.ts";
import { timestamp } from "../../../api/rules/time.ts";
import { alreadyExists, badRequest, conflict, notFound } from "../../../api/status.ts";
import { prefixEnd } from "../../../client/etcd/prefix.ts";
import {
  type KeyValue,
  type Op,
  type StoreClient,
  StoreError,
} from "../../../client/etcd/store-client.ts";
import type {
  DeleteOptions,
  ListOptions,
  Target,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "../../../client/transport.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import { logger } from "../../../platform/log.ts";
import { API_VERSION, defaultAllowProfile } from "../../resources/workloads.ts";
import { InvalidValueError } from "../model/invalid-value.ts";
import type { DatastoreKind } from "../model/kinds.ts";
import { listOf, MODIFIED, type NamedTarget, type Verbs } from "../model/requests.ts";
import type { Validator } from "../model/validation.ts";
import { type Layout, layoutOf } from "./layout.ts";
import type { Watches } from "./watches.ts";

export interface CollectionContext {
  store: StoreClient;
  watches: Watches;
  validator: Validator;
  /** These two enforce the rules that involve other objects. */
  beforeWrite(object: KubeObject, old: KubeObject | undefined): Promise<void>;
  beforeDelete(object: KubeObject): Promise<void>;
}

type Stored = KubeObject & { spec?: unknown; status?: unknown };

const log = logger("calico");
const utf8 = new TextDecoder();

/** Tells a key from one that was deleted and created again. */
const incarnationOf = ({ key, createRevision }: KeyValue): string =>
  `${createRevision} ${utf8.decode(key)}`;

function logIgnored({ key, problem }: InvalidValueError): void {
  log.warn("Ignoring an invalid value in etcd; the last valid one stays in force", {
    key,
    err: problem,
  });
}

function matcherOf({ namespace }: Target, options: ListOptions): (object: KubeObject) => boolean {
  const labels = parseLabelSelector(options.labelSelector ?? "");
  const fields = parseFieldSelector(options.fieldSelector ?? "");
  const other = fields.requirements.find(({ field }) => field !== "metadata.name");
  if (other) throw badRequest(`field label not supported: ${other.field}`);
  return ({ metadata }) =>
    (!namespace || metadata.namespace === namespace) &&
    labels.matches(metadata.labels) &&
    fields.matches(() => metadata.name!);
}

export class EtcdCollection implements Verbs {
  readonly #kind: DatastoreKind;
  readonly #context: CollectionContext;
  readonly #layout: Layout;
  readonly #range: { key: Uint8Array; end: Uint8Array };
  readonly #builtIn: KubeObject | undefined;
  /** The last valid objects of keys that are now invalid, which outlast a compaction. */
  readonly #remembered = new Map<string, KubeObject>();

  constructor(kind: DatastoreKind, context: CollectionContext) {
    this.#kind = kind;
    this.#context = context;
    this.#layout = layoutOf(kind);
    const { prefix, lastPrefix = prefix } = this.#layout;
    this.#range = { key: Buffer.from(prefix), end: prefixEnd(lastPrefix) };
    this.#builtIn = kind.kind === "Profile" ? defaultAllowProfile : undefined;
  }

  /** Throws InvalidValueError. An earlier value would let IPAM assign an address twice. */
  async get(target: NamedTarget): Promise<KubeObject> {
    if (target.name === this.#builtIn?.metadata.name) return this.#builtIn;
    const object = this.#decode(await this.#find(target));
    if (object instanceof InvalidValueError) throw object;
    return object;
  }

  /**
   * An invalid value is replaced by its last valid one. If that is lost, a list with a
   * `resourceVersion`, as an informer's, omits the object, so that all others stay in force. Any
   * other list throws InvalidValueError: without a pool, a node or an endpoint, IPAM would release
   * addresses that are in use.
   */
  async list(target: Target, options: ListOptions = {}): Promise<KubeList<KubeObject>> {
    const { kvs, revision } = await this.#context.store.range(this.#range.key, {
      end: this.#range.end,
    });
    const items = this.#builtIn ? [this.#builtIn] : [];
    for (const kv of kvs) {
      const object = this.#decode(kv);
      if (!(object instanceof InvalidValueError)) {
        items.push(object);
        continue;
      }
      const earlier = await this.#lastValid(kv);
      if (earlier === "lost") {
        if (options.resourceVersion === undefined) throw object;
        log.error("Omitting an invalid resource whose last valid value is compacted", object);
        continue;
      }
      logIgnored(object);
      if (earlier) items.push(earlier);
    }
    return listOf(items.filter(matcherOf(target, options)), String(revision));
  }

  /** An invalid value causes no event, so that the last valid one stays in force. */
  async *watch(
    target: Target,
    options: WatchOptions,
    signal: AbortSignal,
  ): AsyncIterable<WatchEvent> {
    const matches = matcherOf(target, options);
    const events = this.#context.watches.follow(
      this.#range,
      Number(options.resourceVersion ?? 0),
      signal,
      options.opened,
    );
    for await (const { type, kv, prevKv } of events) {
      if (type === "put") {
        const object = this.#decode(kv);
        if (object instanceof InvalidValueError) {
          logIgnored(object);
          if (prevKv) this.#remember(prevKv);
          continue;
        }
        if (matches(object)) {
          yield { type: kv.version === 1 ? "ADDED" : "MODIFIED", object };
          continue;
        }
        if (!prevKv) continue;
      }
      if (!this.#layout.identityOf(utf8.decode(kv.key))) continue;
      const last = this.#decodeOrName(prevKv ?? kv);
      last.metadata.resourceVersion = String(kv.modRevision);
      if (matches(last)) yield { type: "DELETED", object: last };
    }
  }

  async create(target: Target, given: KubeObject, options?: WriteOptions): Promise<KubeObject> {
    const object = await this.#prepare(target, given, undefined, options);
    const { name = "", namespace } = object.metadata;
    const key = this.#layout.keyOf({ name, namespace }, object);
    if (!key) throw badRequest(`the ${this.#kind.kind} must be named default`);
    const created =
      name !== this.#builtIn?.metadata.name && (await this.#put(Buffer.from(key), object, 0));
    if (!created) throw alreadyExists(this.#kind, name);
    return created;
  }

  async update(
    target: NamedTarget,
    given: KubeObject,
    options?: WriteOptions,
  ): Promise<KubeObject> {
    if (given.metadata.name !== target.name) throw badRequest("metadata.name cannot be changed");
    const kv = await this.#find(target);
    const { resourceVersion } = given.metadata;
    if (resourceVersion && resourceVersion !== String(kv.modRevision))
      throw conflict(this.#kind, target.name, MODIFIED);
    const decoded = this.#decode(kv);
    const old = decoded instanceof InvalidValueError ? undefined : decoded;
    const object = await this.#prepare(target, given, old, options);
    const updated = await this.#put(kv.key, object, kv.modRevision);
    if (!updated) throw conflict(this.#kind, target.name, MODIFIED);
    return updated;
  }

  async delete(
    target: NamedTarget,
    { preconditions = {} }: DeleteOptions = {},
  ): Promise<KubeObject> {
    for (;;) {
      const kv = await this.#find(target);
      const object = this.#decodeOrName(kv);
      for (const field of ["uid", "resourceVersion"] as const)
        if (preconditions[field] && preconditions[field] !== object.metadata[field])
          throw conflict(this.#kind, target.name, MODIFIED);
      await this.#context.beforeDelete(object);
      if (await this.#swap({ type: "delete", key: kv.key }, kv.modRevision)) return object;
    }
  }

  async #prepare(
    target: Target,
    given: Stored,
    old: Stored | undefined,
    options?: WriteOptions,
  ): Promise<KubeObject> {
    const { namespace: _, managedFields: __, ...metadata } = given.metadata;
    const complete: Stored = {
      ...(old?.status ? { status: old.status } : {}),
      ...given,
      apiVersion: API_VERSION,
      kind: this.#kind.kind,
      metadata: {
        ...metadata,
        ...(this.#kind.namespaced ? { namespace: target.namespace ?? "default" } : {}),
        uid: old?.metadata.uid ?? randomUUID(),
        creationTimestamp: old?.metadata.creationTimestamp ?? timestamp(Date.now()),
      },
    };
    const object: Stored = this.#context.validator.forWrite(this.#kind, complete, old, options);
    const isSameSpec = old !== undefined && deepEqual(old.spec, object.spec);
    object.metadata.generation = (old?.metadata.generation ?? 0) + (isSameSpec ? 0 : 1);
    await this.#context.beforeWrite(object, old);
    return object;
  }

  /** Returns the new revision, or undefined if the key is no longer at `expected`. */
  async #swap(op: Op, expected: number): Promise<number | undefined> {
    const { succeeded, revision } = await this.#context.store.txn(
      [{ key: op.key, target: "modRevision", op: "=", value: expected }],
      [op],
    );
    return succeeded ? revision : undefined;
  }

  async #put(
    key: Uint8Array,
    object: KubeObject,
    expected: number,
  ): Promise<KubeObject | undefined> {
    const encoded = this.#layout.encode(object);
    const revision = await this.#swap(
      { type: "put", key, value: Buffer.from(stringifyJson(encoded)) },
      expected,
    );
    if (!revision) return undefined;
    // IPAM's values have no metadata, so no later read would confirm a UID.
    const metadata = "metadata" in encoded ? object.metadata : { name: object.metadata.name };
    return { ...object, metadata: { ...metadata, resourceVersion: String(revision) } };
  }

  async #find(target: NamedTarget): Promise<KeyValue> {
    if (target.name === this.#builtIn?.metadata.name)
      throw badRequest(`the profile ${target.name} is built in, and cannot be changed`);
    const { store } = this.#context;
    const key = this.#layout.keyOf(target);
    const { kvs } = await (key
      ? store.range(Buffer.from(key))
      : store.range(this.#range.key, { end: this.#range.end }));
    const found = kvs.find(
      (kv) => this.#layout.identityOf(utf8.decode(kv.key))?.name === target.name,
    );
    if (!found) throw notFound(this.#kind, target.name);
    return found;
  }

  /** Completes an object with what its key and revision determine. */
  #objectAt(kv: KeyValue, content: Partial<KubeObject> = {}): KubeObject {
    const identity = this.#layout.identityOf(utf8.decode(kv.key));
    const { namespace: _, ...metadata } = content.metadata ?? {};
    return {
      apiVersion: API_VERSION,
      kind: this.#kind.kind,
      ...content,
      metadata: { ...metadata, ...identity, resourceVersion: String(kv.modRevision) },
    };
  }

  #decode(kv: KeyValue): KubeObject | InvalidValueError {
    const key = utf8.decode(kv.key);
    try {
      if (!this.#layout.identityOf(key)) throw new Error(`not the key of a ${this.#kind.kind}`);
      // Early versions of Calico left an affinity's value empty.
      const value = parseJson(utf8.decode(kv.value) || "{}");
      if (!isObject(value)) throw new Error("not a JSON object");
      const object = this.#objectAt(kv, this.#layout.decode(value, key));
      this.#context.validator.checkStored(this.#kind, object);
      return object;
    } catch (error) {
      return new InvalidValueError(key, (error as Error).message);
    }
  }

  #decodeOrName(kv: KeyValue): KubeObject {
    const object = this.#decode(kv);
    return object instanceof InvalidValueError ? this.#objectAt(kv) : object;
  }

  /** Returns the object, or undefined if the value is invalid. */
  #remember(kv: KeyValue): KubeObject | undefined {
    const object = this.#decode(kv);
    if (object instanceof InvalidValueError) return undefined;
    this.#remembered.set(incarnationOf(kv), object);
    return object;
  }

  /** Searches a key's history, and returns undefined if it never had a valid value. */
  async #lastValid(current: KeyValue): Promise<KubeObject | "lost" | undefined> {
    if (!this.#layout.identityOf(utf8.decode(current.key))) return undefined;
    try {
      for (let kv = current; kv.version > 1;) {
        kv = (await this.#context.store.range(kv.key, { revision: kv.modRevision - 1 })).kvs[0]!;
        const object = this.#remember(kv);
        if (object) return object;
      }
      return undefined;
    } catch (error) {
      if (!(error instanceof StoreError && error.reason === "compacted")) throw error;
      return this.#remembered.get(incarnationOf(current)) ?? "lost";
    }
  }
}
