/**
 * The bytes of old versions that a store in memory, and each watch cache, may keep. Otherwise only
 * their age limits them.
 */
export const MAX_HISTORY_BYTES: number = Number.POSITIVE_INFINITY;
