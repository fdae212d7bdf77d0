const MAX_ENTRIES = 2000;
/** Longer strings rarely repeat, and clients could fill the memory with them. */
const MAX_LENGTH = 512;

/**
 * Caches a bounded number of results, for strings with few distinct values: quantities, label keys,
 * images.
 */
export function memo<T>(compute: (text: string) => T): (text: string | number) => T {
  const cache = new Map<string, T>();
  return (text) => {
    const key = typeof text === "string" ? text : String(text);
    if (key.length > MAX_LENGTH) return compute(key);
    let value = cache.get(key);
    if (value === undefined) {
      value = compute(key);
      if (cache.size >= MAX_ENTRIES) cache.clear();
      cache.set(key, value);
    }
    return value;
  };
}
