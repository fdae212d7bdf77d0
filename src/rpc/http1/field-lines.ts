// Reads the field lines of a head (RFC 9112, section 5).
import { fieldNameAt } from "./names.ts";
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

export interface FieldLine {
  /** The whole line, without its CRLF. */
  readonly text: string;
  /** In lower case. */
  readonly name: string;
  readonly nameAsReceived: string;
  /** Without surrounding whitespace. */
  readonly value: string;
}

/** These limit a connection's memory, because a remembered line keeps its whole head alive. */
const MAX_REMEMBERED_LINES = 24;
const MAX_REMEMBERED_HEAD = 2048;

/**
 * Reads the heads of one connection. Most lines are the same as in the head before, and those are
 * not parsed again.
 */
export class FieldLineReader {
  readonly #remembered: FieldLine[] = [];
  #text = "";
  #at = 0;
  #index = 0;

  /**
   * @param text a head in Latin-1, without the empty line at its end
   * @param from the offset of the first field line
   */
  start(text: string, from: number): void {
    this.#text = text;
    this.#at = from;
    this.#index = 0;
  }

  get done(): boolean {
    return this.#at >= this.#text.length;
  }

  /** Reads the next line. Returns undefined if it is malformed. */
  read(): FieldLine | undefined {
    const text = this.#text;
    const start = this.#at;
    const index = this.#index++;
    let line: FieldLine | undefined = this.#remembered[index];
    if (!line || !isLineEnd(text, start + line.text.length) || !text.startsWith(line.text, start)) {
      line = parseLine(text, start);
      if (!line) return undefined;
      if (index < MAX_REMEMBERED_LINES && text.length <= MAX_REMEMBERED_HEAD)
        this.#remembered[index] = line;
    }
    this.#at = start + line.text.length + 2;
    return line;
  }
}

const isLineEnd = (text: string, at: number): boolean =>
  at === text.length || (text.charCodeAt(at) === CR && text.charCodeAt(at + 1) === LF);

function parseLine(text: string, start: number): FieldLine | undefined {
  const colon = skipAllowed(text, start, allowedInName);
  if (colon === start || text.charCodeAt(colon) !== COLON) return undefined;
  const end = skipAllowed(text, colon + 1, allowedInValue);
  if (!isLineEnd(text, end)) return undefined;
  const { lowerCase, asReceived } = fieldNameAt(text, start, colon);
  return {
    text: text.slice(start, end),
    name: lowerCase,
    nameAsReceived: asReceived,
    value: trimmed(text, colon + 1, end),
  };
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
