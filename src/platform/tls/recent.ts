/**
 * Sets a key, and drops the oldest one beyond 256. LruCache is not used, because this directory is
 * below the rest of platform/.
 */
export function remember<V>(map: Map<string, V>, key: string, value: V): V {
  map.delete(key);
  map.set(key, value);
  if (map.size > 256) map.delete(map.keys().next().value!);
  return value;
}

/** Returns the value of a key, which is created if it is missing, and makes it the newest. */
export const obtain = <V>(map: Map<string, V>, key: string, create: () => V): V =>
  remember(map, key, map.get(key) ?? create());
