// Reads the field lines of a head (RFC 9112, section 5).
import { type FieldName, fieldNameAt } from "./names.ts";
import { INVALID_VALUE, NAME } from "./syntax.ts";

const TAB = 9;
const LF = 10;
const CR = 13;
const SPACE = 32;
const COLON = 58;

const byCharCode = (isAllowed: (character: string) => boolean): Uint8Array =>
  Uint8Array.from({ length: 256 }, (_, code) => Number(isAllowed(String.fromCharCode(code))));
const allowedInName = byCharCode((character) => NAME.test(character));
const allowedInValue = byCharCode((character) => !INVALID_VALUE.test(character));

const isSpace = (code: number): boolean => code === SPACE || code === TAB;

export class FieldLineReader {
  /** The value of the field that was read last, without surrounding whitespace. */
  value = "";
  readonly #text: string;
  #at: number;

  /**
   * @param text a head in Latin-1, without the empty line at its end
   * @param from the offset of the first field line
   */
  constructor(text: string, from: number) {
    this.#text = text;
    this.#at = from;
  }

  get done(): boolean {
    return this.#at >= this.#text.length;
  }

  /**
   * Reads the next line, sets `value`, and returns the name. Returns undefined if the line is
   * malformed.
   */
  read(): FieldName | undefined {
    const text = this.#text;
    const start = this.#at;
    const colon = skipAllowed(text, start, allowedInName);
    if (colon === start || text.charCodeAt(colon) !== COLON) return undefined;
    const end = skipAllowed(text, colon + 1, allowedInValue);
    if (end < text.length && (text.charCodeAt(end) !== CR || text.charCodeAt(end + 1) !== LF))
      return undefined;
    this.value = trimmed(text, colon + 1, end);
    this.#at = end + 2;
    return fieldNameAt(text, start, colon);
  }
}

/** Returns the offset of the first character that is not allowed, or the text's length. */
function skipAllowed(text: string, from: number, allowed: Uint8Array): number {
  let at = from;
  while (at < text.length && allowed[text.charCodeAt(at)] === 1) at++;
  return at;
}

function trimmed(text: string, from: number, to: number): string {
  while (from < to && isSpace(text.charCodeAt(from))) from++;
  while (to > from && isSpace(text.charCodeAt(to - 1))) to--;
  return text.slice(from, to);
}
