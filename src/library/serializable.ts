// Makes a cluster's clients, which pass objects without serializing them, work with JSON.
//
// They return an integer beyond 2^53 as a BigInt, for which JSON.stringify throws.
// So that a program can still serialize what it has read, the object or list that holds such an
// integer gets a hidden `toJSON`.
import { deepFreeze, setKey } from "../api/equal.ts";
import { jsonSize, MAX_BODY_BYTES } from "../api/limits.ts";
import { entityTooLarge } from "../api/status.ts";
import type { ApiTransport, Target, WatchOptions } from "../client/transport.ts";
import { rawInteger } from "../platform/bigint-json.ts";

type Composite = Record<string, unknown>;

const shallowCopy = (value: Composite): Composite =>
  Array.isArray(value) ? (value.slice() as unknown as Composite) : { ...value };

function toJSON(this: Composite): Composite {
  const copy = shallowCopy(this);
  for (const key in copy)
    if (typeof copy[key] === "bigint") setKey(copy, key, rawInteger(copy[key]));
  return copy;
}

/** Copies only the parts that have a BigInt, because the rest is shared with the API server. */
function serializable<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  let copy: Composite | undefined;
  for (const key in value) {
    const member = serializable(value[key]);
    if (member === value[key] && typeof member !== "bigint") continue;
    copy ??= shallowCopy(value as Composite);
    setKey(copy, key, member);
    if (typeof member === "bigint" && !("toJSON" in copy))
      Object.defineProperty(copy, "toJSON", { value: toJSON });
  }
  return copy ? deepFreeze(copy as T) : value;
}

/** What JSON makes of a value, except that BigInts stay. */
function asJson(given: unknown): unknown {
  if (typeof given === "number" && !Number.isFinite(given)) return null;
  if (typeof given !== "object" || given === null) return given;
  const convert = (given as Composite).toJSON;
  const value = typeof convert === "function" && convert !== toJSON ? convert.call(given) : given;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => asJson(item) ?? null);
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  return Object.fromEntries(members.map(([name, member]) => [name, asJson(member)]));
}

function bodyOf(given: unknown): object {
  const body = asJson(given);
  if (jsonSize(body, MAX_BODY_BYTES) > MAX_BODY_BYTES)
    throw entityTooLarge(`limit is ${MAX_BODY_BYTES}`);
  return body as object;
}

/**
 * As over a socket, a Date becomes a string, `undefined` in a patch removes nothing, and a body has
 * a limit.
 */
export const withJsonBodies = (transport: ApiTransport): ApiTransport => ({
  ...transport,
  create: async (target, object, options) => transport.create(target, bodyOf(object), options),
  update: async (target, object, options) => transport.update(target, bodyOf(object), options),
  patch: async (target, type, patch, options) =>
    transport.patch(target, type, bodyOf(patch), options),
});

export function withSerializableIntegers(transport: ApiTransport): ApiTransport {
  return {
    get: async (...request) => serializable(await transport.get(...request)),
    list: async (...request) => serializable(await transport.list(...request)),
    create: async (...request) => serializable(await transport.create(...request)),
    update: async (...request) => serializable(await transport.update(...request)),
    patch: async (...request) => serializable(await transport.patch(...request)),
    delete: async (...request) => serializable(await transport.delete(...request)),
    deleteCollection: (...request) => transport.deleteCollection(...request),
    async *watch<T>(target: Target, options: WatchOptions, signal: AbortSignal) {
      for await (const event of transport.watch<T>(target, options, signal))
        yield serializable(event);
    },
    logs: transport.logs?.bind(transport),
    raw: async (path) => serializable(await transport.raw(path)),
  };
}
