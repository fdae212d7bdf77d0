// A parsed YAML document as a JSON value. The library's own conversion searches
// the document for each alias, and limits the number of aliases, not their size.
import { isAlias, isMap, isPair, isScalar, isSeq, type Node, type Pair, Scalar } from "yaml";
import { isObject, setKey } from "../equal.ts";
import { MAX_EXPANSION_BYTES, MAX_STRICT_ERRORS } from "../limits.ts";
import { untypedInteger } from "./exact.ts";

/**
 * The maximum nesting depth. The parser is recursive, and overflows the stack at a few times this
 * depth.
 */
export const MAX_YAML_DEPTH = 1000;

/** A document that has no JSON value, or exceeds a limit. */
export class YamlValueError extends Error {
  override name = "YamlValueError";
}

export interface Duplicate {
  readonly path: string;
  readonly name: string;
  /** Where the later key begins in the text. */
  readonly offset: number;
}

interface Anchored {
  readonly value: unknown;
  /** Approximate bytes as JSON, with its own aliases expanded. */
  readonly size: number;
  /** Levels of nesting. */
  readonly height: number;
}

const SECRET_PATH = /(^|\.)(data|stringData)\b/;

const isMergeKey = (key: unknown): boolean =>
  isScalar(key) &&
  (typeof key.value === "symbol" || (key.value === "<<" && key.type === Scalar.PLAIN));

export class YamlConverter {
  readonly duplicates: Duplicate[] = [];
  /** Undefined while the anchored node is being converted. */
  readonly #anchors = new Map<string, Anchored | undefined>();
  #size = 0;
  #aliasedBytes = 0;
  #deepest = 0;

  /** Aliases share the value of their anchor. Throws a YamlValueError. */
  convert(node: unknown, path = "", depth = 0): unknown {
    if (isAlias(node)) return this.#alias(node.source, path, depth);
    const anchor = (node as Node | null)?.anchor;
    if (anchor === undefined) return this.#plain(node, path, depth);
    const [size, deepest] = [this.#size, this.#deepest];
    this.#anchors.set(anchor, undefined);
    this.#deepest = depth;
    const value = this.#plain(node, path, depth);
    // A node inside this one may have redefined the anchor, and the later definition counts.
    if (!this.#anchors.get(anchor))
      this.#anchors.set(anchor, { value, size: this.#size - size, height: this.#deepest - depth });
    this.#recordDepth(deepest);
    return value;
  }

  #recordDepth(depth: number): void {
    if (depth > MAX_YAML_DEPTH) throw new YamlValueError(`exceeded max depth of ${MAX_YAML_DEPTH}`);
    this.#deepest = Math.max(this.#deepest, depth);
  }

  #alias(name: string, path: string, depth: number): unknown {
    const anchored = this.#anchors.get(name);
    // A password that starts with * and has no quotes reads as an alias.
    if (!this.#anchors.has(name) && SECRET_PATH.test(path))
      throw new YamlValueError(`unknown anchor referenced in ${path}`);
    if (!anchored)
      throw new YamlValueError(
        this.#anchors.has(name)
          ? `anchor '${name}' value contains itself`
          : `unknown anchor '${name}' referenced`,
      );
    this.#size += anchored.size;
    this.#aliasedBytes += anchored.size;
    if (this.#aliasedBytes > MAX_EXPANSION_BYTES)
      throw new YamlValueError(
        `document contains excessive aliasing: aliases may add at most ${MAX_EXPANSION_BYTES} bytes`,
      );
    this.#recordDepth(depth + anchored.height);
    return anchored.value;
  }

  #plain(node: unknown, path: string, depth: number): unknown {
    this.#size += 2;
    if (isScalar(node)) {
      const value =
        node.value instanceof Uint8Array
          ? new TextDecoder("utf-8", { ignoreBOM: true }).decode(node.value)
          : node.value;
      const scalar = typeof value === "symbol" ? value.description : value;
      this.#size += String(scalar).length;
      return typeof scalar === "bigint" ? untypedInteger(scalar) : scalar;
    }
    if (!node) return null;
    this.#recordDepth(depth + 1);
    if (isSeq(node))
      return node.items.map((item, i) => this.convert(item, `${path}[${i}]`, depth + 1));
    // The items of !!omap and !!pairs are bare pairs.
    return this.#map(isMap(node) ? node.items : [node].filter(isPair), path, depth + 1);
  }

  #map(pairs: readonly Pair[], path: string, depth: number): Record<string, unknown> {
    const map: Record<string, unknown> = {};
    const seen = new Set<string>();
    for (const { key, value } of pairs) {
      if (isMergeKey(key)) {
        merge(map, this.convert(value, path, depth - 1));
        continue;
      }
      const converted = this.convert(key, path, depth) ?? "";
      if (typeof converted === "object")
        throw new YamlValueError(`invalid map key${path && ` in ${path}`}: a key must be a scalar`);
      const name = String(converted);
      const keyPath = path === "" ? name : `${path}.${name}`;
      if (seen.has(name) && this.duplicates.length < MAX_STRICT_ERRORS)
        this.duplicates.push({
          path: keyPath,
          name,
          offset: (key as Node | null)?.range?.[0] ?? 0,
        });
      seen.add(name);
      setKey(map, name, this.convert(value, keyPath, depth));
    }
    return map;
  }
}

/**
 * Applies a YAML merge key (<<). Keys already in `map` take precedence, and earlier source maps
 * take precedence over later ones.
 */
function merge(map: Record<string, unknown>, sources: unknown): void {
  for (const source of Array.isArray(sources) ? sources : [sources]) {
    if (!isObject(source))
      throw new YamlValueError("map merge requires map or sequence of maps as the value");
    for (const key in source) if (!Object.hasOwn(map, key)) setKey(map, key, source[key]);
  }
}
