// Follows the YAML keys in a template's text, to find the field in which a printed value lands.

/** Stands for a list's item, and for a key that an action prints. */
export const ANY_KEY = "*";

/** A template can choose among several kinds. One that an action prints is not listed. */
interface Heading {
  readonly kinds: string[];
  readonly apiVersions: string[];
}

/** A key or a list's item. The top of a document has no parent. */
export interface Slot {
  readonly key: string;
  readonly parent: Slot | undefined;
  readonly indent: number;
  readonly heading: Heading;
  /** Whether the template's own text has keys or items in it. */
  hasEntries: boolean;
}

export interface Landing {
  readonly slot: Slot;
  /** Whether it follows other content, so that only its indentation puts it there. */
  readonly isAppended: boolean;
}

/** Where the text has got to. */
export interface Position {
  readonly slot: Slot;
  /** Whether the slot has no content yet. */
  readonly isEmpty: boolean;
}

const PRINTED = "\0";
const LINE = /^( *)((?:-(?: +|$))*)(?:["']?([\w./\0-]+)["']?:(?: +|$))?(.*)/s;
/** A list may have the indentation of its key, and is still inside it. */
const ITEM_OFFSET = 0.5;

const newDocument = (): Slot => ({
  key: "",
  parent: undefined,
  indent: -1,
  heading: { kinds: [], apiVersions: [] },
  hasEntries: true,
});

/** From the top of the document, such as ["spec", "ports", "*", "name"]. */
export const fieldsOf = ({ key, parent }: Slot): string[] =>
  parent ? [...fieldsOf(parent), key] : [];

export class Outline {
  position: Position;
  /** A helper has its own indentation, so its text cannot leave the slot of its caller. */
  readonly #top: Slot;
  /** The current line, unless its keys have been entered. */
  #line: string | undefined = "";

  /** @param caller for a helper: where its output lands, if that is known */
  constructor(caller?: Landing) {
    this.#top = caller?.slot ?? newDocument();
    this.position = { slot: this.#top, isEmpty: caller?.isAppended === false };
  }

  addText(text: string): void {
    for (const [index, part] of text.split(/\r?\n/).entries()) {
      if (index > 0) this.#endLine();
      if (this.#line !== undefined) this.#line += part;
    }
  }

  /**
   * Returns nothing if the output is only a part of a key or of a text.
   * @param endsLine whether nothing but a quote or a comment follows it on its line
   * @param indent the argument of its `indent` or `nindent`
   */
  addOutput(endsLine: boolean, indent: number | undefined): Landing | undefined {
    const line = this.#line;
    if (line === undefined) return undefined;
    if (!endsLine || !/^["']?$/.test(LINE.exec(line)![4]!)) {
      this.#line += PRINTED;
      return undefined;
    }
    this.#enter(line.replace(/["']$/, ""));
    this.#line = undefined;
    const { isEmpty } = this.position;
    // An empty key is what the author means, also if the indentation is wrong.
    const slot = isEmpty ? this.position.slot : this.#around(indent ?? line.length);
    this.position = { slot, isEmpty: false };
    return { slot, isAppended: !isEmpty };
  }

  #endLine(): void {
    if (this.#line?.startsWith("---")) this.position = { slot: newDocument(), isEmpty: false };
    else if (this.#line) this.#enter(this.#line);
    this.#line = "";
  }

  /** The innermost slot that has less than this indentation. */
  #parentAt(indent: number): Slot {
    let { slot } = this.position;
    while (slot !== this.#top && slot.parent && slot.indent >= indent) slot = slot.parent;
    return slot;
  }

  /** The list or map that a block with this indentation continues. */
  #around(indent: number): Slot {
    const item = this.#parentAt(indent + 1);
    const continuesList = item !== this.#top && item.indent === indent + ITEM_OFFSET;
    return continuesList ? item.parent! : this.#parentAt(indent);
  }

  #open(key: string, indent: number): void {
    const parent = this.#parentAt(indent);
    parent.hasEntries = true;
    const slot = { key, parent, indent, heading: parent.heading, hasEntries: false };
    this.position = { slot, isEmpty: true };
  }

  #enter(line: string): void {
    const [, spaces = "", dashes = "", key, rest = ""] = LINE.exec(line)!;
    for (const { index } of dashes.matchAll(/-/g))
      this.#open(ANY_KEY, spaces.length + index + ITEM_OFFSET);
    if (key) this.#open(key.includes(PRINTED) ? ANY_KEY : key, spaces.length + dashes.length);
    const content = rest.replace(/(^|\s)#.*/s, "").trim();
    if (!content) return;
    const { slot } = this.position;
    this.position = { slot, isEmpty: false };
    const name = /^["']?([\w./-]+)["']?$/.exec(content)?.[1];
    if (!name || slot.parent?.parent) return;
    if (key === "kind") slot.heading.kinds.push(name);
    if (key === "apiVersion") slot.heading.apiVersions.push(name);
  }
}
