// Field lists that are immutable and reused, so that derived values can be cached by identity. They
// are marked in a set because frozen arrays are slow.
const interned = new WeakSet<readonly string[]>();

export function intern<T extends readonly string[]>(fields: T): T {
  interned.add(fields);
  return fields;
}

export const isInterned = (fields: readonly string[]): boolean => interned.has(fields);
