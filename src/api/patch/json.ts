// JSON patch (RFC 6902), with the errors of the library that upstream uses.
import { kindOfValue } from "../codec/json.ts";
import { MAX_DEPTH } from "../codec/strict.ts";
import { copy, deepEqual, isObject, setKey } from "../equal.ts";
import { isDeeperThan, jsonSize, MAX_EXPANSION_BYTES } from "../limits.ts";
import { PatchError } from "./errors.ts";

interface Operation {
  op: string;
  path: string;
  from?: string;
  value: unknown;
}

/** Upstream's limit on the operations in a patch. */
const MAX_OPERATIONS = 10_000;

const malformed = (message: string) => new PatchError("malformed", message);
const unprocessable = (message: string) => new PatchError("unprocessable", message);

/**
 * Checks that parsed JSON is a list of objects, and returns them. As in Go, null is an empty patch.
 * @throws PatchError
 */
export function decodePatch(patch: unknown): Record<string, unknown>[] {
  const mismatch = (value: unknown, type: string): PatchError =>
    malformed(
      `json: cannot unmarshal ${kindOfValue(value)} into Go value of type jsonpatch.${type}`,
    );
  if (patch === null) return [];
  if (!Array.isArray(patch)) throw mismatch(patch, "Patch");
  return patch.map((operation) => {
    if (operation !== null && !isObject(operation)) throw mismatch(operation, "Operation");
    return operation ?? {};
  });
}

function readOperations(value: unknown): Operation[] {
  const patch = decodePatch(value);
  if (patch.length > MAX_OPERATIONS)
    throw new PatchError(
      "too-large",
      `The allowed maximum operations in a JSON patch is ${MAX_OPERATIONS}, got ${patch.length}`,
    );
  return patch.map((o) => {
    if (typeof o.op !== "string") throw malformed("Unexpected kind: unknown");
    if (typeof o.path !== "string")
      throw malformed(`${o.op} operation failed to decode path: missing value`);
    // Contrary to RFC 6902, upstream takes a missing value as null.
    return { value: null, ...o } as Operation;
  });
}

const pointer = (path: string): string[] =>
  path
    .split("/")
    .slice(1)
    .map((p) => p.replaceAll("~1", "/").replaceAll("~0", "~"));

type Container = Record<string, unknown> | unknown[];
const missing = Symbol();

/**
 * Returns the parent object or array of a JSON pointer's target, or undefined if the parent does
 * not exist.
 */
function parentOf(root: unknown, tokens: string[]): Container | undefined {
  let node: unknown = root;
  for (const token of tokens.slice(0, -1)) {
    const next = child(node, token);
    if (next === missing) return undefined;
    node = next;
  }
  return typeof node === "object" && node !== null ? (node as Container) : undefined;
}

/** Like `parentOf`, and first copies the containers on the way that are still the original's. */
function writableParentOf(root: Document, tokens: string[]): Container | undefined {
  if (!parentOf(root.value, tokens)) return undefined;
  const writable = (value: unknown): Container => {
    if (root.copies.has(value)) return value as Container;
    const container = Array.isArray(value) ? [...value] : { ...(value as object) };
    root.copies.add(container);
    return container;
  };
  let node = writable(root.value);
  root.value = node;
  for (const token of tokens.slice(0, -1)) {
    const next = writable(child(node, token));
    if (Array.isArray(node)) node[index(token, node.length, false)!] = next;
    else setKey(node, token, next);
    node = next;
  }
  return node;
}

function child(node: unknown, token: string): unknown {
  if (Array.isArray(node)) {
    const i = index(token, node.length, false);
    return i === undefined ? missing : node[i];
  }
  return isObject(node) && Object.hasOwn(node, token) ? node[token] : missing;
}

/**
 * Parses a list index. A negative index counts from the end, as in upstream's JSON patch library.
 */
function index(token: string, length: number, insert: boolean): number | undefined {
  if (token === "-" && insert) return length;
  if (!/^-?\d+$/.test(token)) return undefined;
  let i = Number(token);
  const last = insert ? length : length - 1;
  if (i < 0) i += insert ? length + 1 : length;
  return i < 0 || i > last ? undefined : i;
}

function add(root: Document, path: string, value: unknown): void {
  const tokens = pointer(path);
  // Unlike RFC 6902, upstream lets only "replace" set the whole document.
  const parent = path === "" ? undefined : writableParentOf(root, tokens);
  if (!parent)
    throw unprocessable(
      `add operation does not apply: doc is missing path: "${path}": missing value`,
    );
  const key = tokens[tokens.length - 1]!;
  if (Array.isArray(parent)) {
    const i = index(key, parent.length, true);
    if (i === undefined)
      throw unprocessable(
        `error in add for path: '${path}': Unable to access invalid index: ${key}: invalid index referenced`,
      );
    parent.splice(i, 0, value);
  } else setKey(parent, key, value);
}

function remove(root: Document, path: string, op: string): unknown {
  const tokens = pointer(path);
  const parent = writableParentOf(root, tokens);
  if (!parent)
    throw unprocessable(
      `${op} operation does not apply: doc is missing path: "${path}": missing value`,
    );
  const key = tokens[tokens.length - 1]!;
  const value = child(parent, key);
  if (Array.isArray(parent)) {
    if (value === missing)
      throw unprocessable(
        `error in ${op} for path: '${path}': Unable to access invalid index: ${key}: invalid index referenced`,
      );
    parent.splice(index(key, parent.length, false)!, 1);
  } else {
    if (value === missing)
      throw unprocessable(
        `error in ${op} for path: '${path}': Unable to remove nonexistent key: ${key}: missing value`,
      );
    delete parent[key];
  }
  return value;
}

function read(root: Document, path: string): unknown {
  let node: unknown = root.value;
  for (const token of path === "" ? [] : pointer(path)) {
    node = child(node, token);
    if (node === missing) return missing;
  }
  return node;
}

function replace(root: Document, path: string, value: unknown): void {
  if (path === "") {
    root.value = value;
    return;
  }
  const tokens = pointer(path);
  const parent = writableParentOf(root, tokens);
  if (!parent)
    throw unprocessable(
      `replace operation does not apply: doc is missing path: ${path}: missing value`,
    );
  const key = tokens[tokens.length - 1]!;
  // Contrary to RFC 6902, replacing an absent member sets it. Upstream's library does that, and
  // controllers rely on it.
  if (!Array.isArray(parent)) return setKey(parent, key, value);
  if (child(parent, key) === missing)
    throw unprocessable(
      `replace operation does not apply: doc is missing key: ${path}: missing value`,
    );
  parent[index(key, parent.length, false)!] = value;
}

/** The value at an operation's `from` path. An absent member is null. */
function sourceValue(root: Document, o: Operation): unknown {
  if (typeof o.from !== "string") throw malformed(`${o.op} operation failed to decode from`);
  const value = read(root, o.from);
  if (value !== missing) return value;
  const parent = parentOf(root.value, pointer(o.from));
  if (parent && !Array.isArray(parent)) return null;
  throw unprocessable(
    `${o.op} operation does not apply: doc is missing from path: ${o.from}: missing value`,
  );
}

interface Document {
  value: unknown;
  /** Bytes that copy operations have added. */
  copied: number;
  /** The containers that may be changed. */
  readonly copies: Set<unknown>;
}

function copySourceValue(root: Document, o: Operation): unknown {
  const value = sourceValue(root, o);
  root.copied += jsonSize(value, MAX_EXPANSION_BYTES);
  if (root.copied > MAX_EXPANSION_BYTES)
    throw unprocessable(
      `Unable to complete the copy, the accumulated size increase of copy is ${root.copied}, exceeding the limit ${MAX_EXPANSION_BYTES}`,
    );
  return copy(value);
}

const operations: Record<string, (root: Document, o: Operation) => void> = {
  add: (root, o) => add(root, o.path, copy(o.value)),
  remove: (root, o) => void remove(root, o.path, "remove"),
  replace: (root, o) => replace(root, o.path, copy(o.value)),
  move: (root, o) => {
    const value = sourceValue(root, o);
    remove(root, o.from!, "move");
    add(root, o.path, value);
  },
  copy: (root, o) => add(root, o.path, copySourceValue(root, o)),
  test: (root, o) => {
    if (o.path !== "" && !parentOf(root.value, pointer(o.path)))
      throw unprocessable(
        `test operation does not apply: is missing path: ${o.path}: missing value`,
      );
    const found = read(root, o.path);
    // An absent member equals null.
    if (!deepEqual(found === missing ? null : found, o.value))
      throw unprocessable(`testing value ${o.path} failed: test failed`);
  },
};

/**
 * The object after all operations. Neither argument is changed; the result shares what did not
 * change. Throws a PatchError.
 */
export function applyJsonPatch(original: unknown, patch: unknown): unknown {
  const root: Document = { value: original, copied: 0, copies: new Set() };
  const list = readOperations(patch);
  for (const o of list) {
    const run = Object.hasOwn(operations, o.op) ? operations[o.op] : undefined;
    if (!run) throw unprocessable(`Unexpected kind: ${o.op}`);
    run(root, o);
  }
  // The parsers limit the depth of the object and the patch, but combining the two can exceed the
  // limit.
  if (isDeeperThan(root.value, MAX_DEPTH))
    throw unprocessable(`exceeded max depth of ${MAX_DEPTH}`);
  return root.value;
}

/**
 * The values that a patch adds, each at its path, in the shape of a merge patch. List indexes
 * become keys.
 */
export function valuesAddedByPatch(patch: unknown): unknown {
  const root: Record<string, unknown> = {};
  // Tracks the objects created here. Only these may be mutated, because all other values belong to
  // the patch.
  const created = new Set<unknown>();
  for (const operation of Array.isArray(patch) ? patch : []) {
    if (typeof operation?.path !== "string" || !["add", "replace", "remove"].includes(operation.op))
      continue;
    const tokens = ["value", ...pointer(operation.path)].slice(0, MAX_DEPTH);
    let node = root;
    for (const token of tokens.slice(0, -1)) {
      if (!created.has(node[token])) setKey(node, token, {});
      node = node[token] as Record<string, unknown>;
      created.add(node);
    }
    setKey(node, tokens.at(-1)!, operation.value);
  }
  return root.value;
}
