// Header fields as HTTP/2 has them: lower-case names and values in turn.

/** The value of the first field with the name. */
export function fieldValue(fields: readonly string[], name: string): string | undefined {
  for (let i = 0; i < fields.length; i += 2) if (fields[i] === name) return fields[i + 1];
  return undefined;
}

/** A copy without the fields whose names `drop` selects. */
export function withoutFields(fields: readonly string[], drop: (name: string) => boolean): string[] {
  const kept: string[] = [];
  for (let i = 0; i < fields.length; i += 2) if (!drop(fields[i]!)) kept.push(fields[i]!, fields[i + 1]!);
  return kept;
}
