// Formats the field lines of a head that a proxy sends (RFC 9112, section 5).
import { type HeaderCasing, restoreHeaderCase } from "./names.ts";

/** Returns a field's line with its CRLF, or "" to leave it out. The name has its sender's case. */
type FormatLine = (name: string, value: string) => string;

const noCasing: HeaderCasing = [];

function isSameList(a: readonly string[], b: readonly string[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/**
 * Formats the heads of one connection. Most lines are the same as in the head before, and those are
 * not checked and formatted again.
 */
export class FieldFormatter {
  readonly #formatLine: FormatLine;
  // The previous head.
  readonly #fields: string[] = [];
  readonly #lines: string[] = [];
  #casing = noCasing;
  #text = "";

  constructor(formatLine: FormatLine = (name, value) => `${name}: ${value}\r\n`) {
    this.#formatLine = formatLine;
  }

  /**
   * Returns the lines, or throws what `formatLine` throws.
   * @param from the index of the first field that is no pseudo-header, the same for every head
   */
  format(fields: readonly string[], from: number, casing: HeaderCasing = noCasing): string {
    const previous = this.#fields;
    const lines = this.#lines;
    const count = fields.length - from;
    const isSameCasing = isSameList(casing, this.#casing);
    if (!isSameCasing || previous.length !== count) this.#text = "";
    if (!isSameCasing) previous.length = 0;
    this.#casing = casing;
    for (let i = 0; i < count; i += 2) {
      const name = fields[from + i]!;
      const value = fields[from + i + 1]!;
      if (i >= previous.length || previous[i] !== name || previous[i + 1] !== value) {
        lines[i >> 1] = this.#formatLine(restoreHeaderCase(name, casing), value);
        this.#text = "";
      }
      // An equal string is replaced too, or it would keep an older head in memory.
      previous[i] = name;
      previous[i + 1] = value;
    }
    if (this.#text !== "") return this.#text;
    previous.length = count;
    lines.length = count >> 1;
    this.#text = lines.join("");
    return this.#text;
  }
}
