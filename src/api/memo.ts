const MOST = 2000;
/** Longer texts hardly come twice, and clients could fill the memory with them. */
const LONGEST = 512;

/** Remembers a bounded number of answers, for texts of which a cluster uses few: quantities, keys of labels, images. */
export function memo<T>(compute: (text: string) => T): (text: string | number) => T {
  const known = new Map<string, T>();
  return (text) => {
    const key = typeof text === "string" ? text : String(text);
    if (key.length > LONGEST) return compute(key);
    let value = known.get(key);
    if (value === undefined) {
      value = compute(key);
      if (known.size >= MOST) known.clear();
      known.set(key, value);
    }
    return value;
  };
}
