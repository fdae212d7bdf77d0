// Header fields in HTTP/2 form: a flat array that alternates lower-case names and values.

/** The value of the first field with the name. */
export function fieldValue(fields: readonly string[], name: string): string | undefined {
  for (let i = 0; i < fields.length; i += 2) if (fields[i] === name) return fields[i + 1];
  return undefined;
}

/** A copy without the fields whose names `drop` selects. */
export function withoutFields(
  fields: readonly string[],
  drop: (name: string) => boolean,
): string[] {
  const kept: string[] = [];
  for (let i = 0; i < fields.length; i += 2)
    if (!drop(fields[i]!)) kept.push(fields[i]!, fields[i + 1]!);
  return kept;
}
