/**
 * A Cloudflare Worker has 128 MB in all, and a watch cache holds each version both parsed and
 * encoded.
 */
export const MAX_HISTORY_BYTES: number = 4 * 2 ** 20;

export const MAX_ENCODING_BYTES: number = 8 * 2 ** 20;
