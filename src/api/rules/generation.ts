// A restored or recovered cluster keeps its CA, so TLS cannot distinguish it from surviving members
// of the earlier cluster. The generation distinguishes them: it is 0 for a new cluster, and
// increases with each restore and recovery.

/** The header that an API server adds to every response, unless its generation is 0. */
export const GENERATION_HEADER = "kubun-generation";

/**
 * Reads a response's cluster generation. A response proxied from another API server has the header
 * twice; the first value is used.
 */
export const clusterGenerationOf = ({ headers }: Response): number =>
  Number.parseInt(headers.get(GENERATION_HEADER) ?? "", 10) || 0;

/**
 * The next generation is a timestamp rather than a counter, so that the later of two restores of
 * one backup is newer.
 *
 * @param now milliseconds since the epoch
 */
export const nextGeneration = (current: number, now: number): number => Math.max(current + 1, now);
