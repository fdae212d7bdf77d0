/**
 * The bytes of old versions that the watch caches of an API server may keep together, and that a
 * store in memory may keep.
 */
export const MAX_HISTORY_BYTES: number = 128 * 2 ** 20;

/** The bytes of the encoded objects that an API server may cache. */
export const MAX_ENCODING_BYTES: number = 64 * 2 ** 20;
