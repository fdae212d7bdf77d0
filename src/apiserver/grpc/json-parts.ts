// Splits JSON without parsing its values, which is faster and preserves integers beyond 2^53.

const QUOTE = 34;
const COMMA = 44;
const COLON = 58;
const BACKSLASH = 92;
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [91, 93, 123, 125];

const isSpace = (byte: number | undefined) =>
  byte === 32 || byte === 10 || byte === 13 || byte === 9;

/** Returns the offset just past the JSON string that starts at `at`. */
function endOfString(text: Buffer, at: number): number {
  for (let end = text.indexOf(QUOTE, at + 1); end > 0; end = text.indexOf(QUOTE, end + 1)) {
    let slashes = 0;
    while (text[end - 1 - slashes] === BACKSLASH) slashes++;
    if (slashes % 2 === 0) return end + 1;
  }
  throw new SyntaxError("the JSON ends within a string");
}

/** Returns the offset just past the JSON value that starts at `at`. */
function endOfValue(text: Buffer, at: number): number {
  let depth = 0;
  for (let i = at; i < text.length;) {
    const byte = text[i]!;
    if (byte === QUOTE) {
      i = endOfString(text, i);
      if (depth === 0) return i;
      continue;
    }
    if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) depth++;
    else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
      // A closing bracket ends a number or literal.
      if (depth === 0) return i;
      if (--depth === 0) return i + 1;
    } else if (depth === 0 && (byte === COMMA || isSpace(byte))) return i;
    i++;
  }
  return text.length;
}

function afterSpace(text: Buffer, at: number): number {
  let i = at;
  while (isSpace(text[i])) i++;
  return i;
}

/**
 * Splits a JSON object into a map from each key to its unparsed value.
 * @param isEnough ends the scan early
 */
export function membersOf(
  text: Buffer,
  isEnough?: (found: Map<string, Buffer>) => boolean,
): Map<string, Buffer> {
  const found = new Map<string, Buffer>();
  let at = afterSpace(text, afterSpace(text, 0) + 1);
  while (text[at] === QUOTE && !isEnough?.(found)) {
    const end = endOfString(text, at);
    const name = JSON.parse(text.toString("utf8", at, end)) as string;
    const colon = afterSpace(text, end);
    if (text[colon] !== COLON) throw new SyntaxError(`no colon after ${JSON.stringify(name)}`);
    const from = afterSpace(text, colon + 1);
    const to = endOfValue(text, from);
    found.set(name, text.subarray(from, to));
    at = afterSpace(text, to);
    if (text[at] === COMMA) at = afterSpace(text, at + 1);
  }
  return found;
}

/** The elements of an array. */
export function elementsOf(text: Buffer): Buffer[] {
  const found: Buffer[] = [];
  let at = afterSpace(text, 1);
  while (at < text.length && text[at] !== CLOSE_ARRAY) {
    const to = endOfValue(text, at);
    found.push(text.subarray(at, to));
    at = afterSpace(text, to);
    if (text[at] === COMMA) at = afterSpace(text, at + 1);
  }
  return found;
}
