// Writes the block structure of YAML. The library is slow for each value, so it gets only
// the values that may need quotes or several lines.

/** A word that every YAML schema reads as a string, unless it is in RESERVED. */
const PLAIN = /^[A-Za-z/][\w./-]{0,100}$/;
const RESERVED = /^(y|n|yes|no|on|off|true|false|null)$|^e[-\d]/i;

const isPlain = (text: string): boolean => PLAIN.test(text) && !RESERVED.test(text);

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;

/** @param encode the library, for any value. The result is the same as its own. */
export function encodeBlocks(root: unknown, encode: (value: unknown) => string): string {
  const lines: string[] = [];
  /** Most entries of a list's items repeat. */
  const known = new Map<string, string[]>();

  /** Below another key, because the library quotes more at the top level. */
  const encodeNested = (value: unknown): string[] =>
    encode({ a: { a: value } })
      .split("\n")
      .slice(2, -1)
      .map((line) => line.slice(Array.isArray(value) ? 2 : 4));

  /** @param first what the first line starts with, in place of `indent` */
  function delegate(value: unknown, first: string, indent: string, cacheKey?: string): void {
    if (!indent && !Array.isArray(value)) return void lines.push(encode(value).slice(0, -1));
    const encoded = (cacheKey && known.get(cacheKey)) || encodeNested(value);
    if (cacheKey) known.set(cacheKey, encoded);
    for (const [i, line] of encoded.entries())
      lines.push(line && (i === 0 ? first : indent) + line);
  }

  function inline(value: unknown): string | undefined {
    if (typeof value === "string") return isPlain(value) ? value : undefined;
    if (typeof value === "boolean" || value === null) return String(value);
    if (Number.isSafeInteger(value) && !Object.is(value, -0)) return String(value);
    if (Array.isArray(value)) return value.length === 0 ? "[]" : undefined;
    return isRecord(value) && keysOf(value).length === 0 ? "{}" : undefined;
  }

  const keysOf = (record: Record<string, unknown>): string[] =>
    Object.keys(record).filter((key) => record[key] !== undefined);

  function writeItems(items: readonly unknown[], first: string, indent: string): void {
    for (const [i, item] of items.entries()) {
      const start = i === 0 ? first : indent;
      const text = inline(item);
      if (text) lines.push(`${start}- ${text}`);
      else if (isRecord(item)) writeEntries(item, `${start}- `, `${indent}  `);
      else delegate([item], start, indent, typeof item === "string" ? `-${item}` : undefined);
    }
  }

  function writeEntries(record: Record<string, unknown>, first: string, indent: string): void {
    for (const [i, key] of keysOf(record).sort().entries()) {
      const start = i === 0 ? first : indent;
      const value = record[key];
      const name = nameOf(key);
      const text = name && inline(value);
      if (text) lines.push(`${start}${name}: ${text}`);
      else if (name && Array.isArray(value)) {
        lines.push(`${start}${name}:`);
        writeItems(value, indent, indent);
      } else if (name && isRecord(value)) {
        lines.push(`${start}${name}:`);
        writeEntries(value, `${indent}  `, `${indent}  `);
      } else {
        const cacheKey = typeof value === "string" ? `${key.length} ${key}${value}` : undefined;
        delegate({ [key]: value }, start, indent, cacheKey);
      }
    }
  }

  const names = new Map<string, string | undefined>();
  /** A key as it is written, or undefined if that is not simply one line before a colon. */
  function nameOf(key: string): string | undefined {
    if (isPlain(key)) return key;
    if (!names.has(key))
      names.set(
        key,
        /^(%|---|\.\.\.)/.test(key) ? undefined : /^(.+): 0\n$/.exec(encode({ [key]: 0 }))?.[1],
      );
    return names.get(key);
  }

  if (!isRecord(root) || keysOf(root).length === 0) return encode(root);
  writeEntries(root, "", "");
  return `${lines.join("\n")}\n`;
}
