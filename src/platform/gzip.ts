// Synchronous gzip, for code that also runs on Web APIs alone.

// Loaded lazily, because few messages are compressed.
const zlib = () => process.getBuiltinModule("node:zlib");

/** Compresses at the fastest level. */
export const gzip = (data: Uint8Array): Uint8Array => zlib().gzipSync(data, { level: 1 });

/** Returns undefined if the result would exceed `maxBytes`. Throws if the data is malformed. */
export function gunzip(data: Uint8Array, maxBytes: number): Uint8Array | undefined {
  try {
    return zlib().gunzipSync(data, { maxOutputLength: maxBytes });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE") return undefined;
    throw error;
  }
}
