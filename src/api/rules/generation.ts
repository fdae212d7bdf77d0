// A cluster that is restored or recovered keeps its CA, so TLS cannot tell it from what is left of the earlier one.
// Its generation does: 0 for a new cluster, and higher after each restore and recovery.

/** On every response of an API server whose generation is not 0. */
export const GENERATION_HEADER = "kubun-generation";

/** A response that one API server passes on from another has the header twice. */
export const generationOf = ({ headers }: Response): number => Number.parseInt(headers.get(GENERATION_HEADER) ?? "", 10) || 0;

/**
 * The time rather than a count, so that of two restores of one backup the later is the newer.
 *
 * @param now milliseconds since the epoch
 */
export const nextGeneration = (current: number, now: number): number => Math.max(current + 1, now);
