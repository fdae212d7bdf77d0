/**
 * What to append to a syntax error if the text has a no-break space in place of a space, as text
 * from a web page often has.
 * @param offset the number of lines before the text
 */
export function noBreakSpaceHint(text: string, offset = 0): string {
  const index = text.split("\n").findIndex((line) => /^ *\u00a0|[:-]\u00a0/.test(line));
  return index < 0
    ? ""
    : `; line ${offset + index + 1} has a no-break space (U+00A0) in place of a space`;
}
