/** Yields the indexes of a column's non-zero elements. */
export function* nonZeroIndexes(column: Uint32Array): Generator<number> {
  for (let i = 0; i < column.length; i++) if (column[i] !== 0) yield i;
}
