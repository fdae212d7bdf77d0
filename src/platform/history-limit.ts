/**
 * The bytes of old versions that a store in memory, and each watch cache, may keep. Otherwise only
 * their age limits them.
 */
export const MAX_HISTORY_BYTES: number = Number.POSITIVE_INFINITY;

/** The bytes of the encoded objects that an API server may cache. */
export const MAX_ENCODING_BYTES: number = 64 * 2 ** 20;
