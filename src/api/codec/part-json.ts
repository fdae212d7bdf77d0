// JSON of an object that is joined from the cached texts of its known parts.

import { hasKnownMember, isKnownPart, PartEncodings } from "../known-parts.ts";
import type { KubeObject } from "../object.ts";

type Json = Record<string, unknown>;

/** One way to write JSON. `Type` is what it knows about a value, and is compared by identity. */
export interface JsonStyle<Type> {
  whole(value: unknown, type: Type): string;
  /** The members of an object or list in order. Undefined if it can only be written whole. */
  members(value: Json, type: Type): [key: string, type: Type][] | undefined;
  key(name: string): string;
}

const MAX_BYTES_IN_CHARACTER = 2;

export const hasKnownParts = (object: KubeObject): boolean =>
  hasKnownMember(object) || hasKnownMember(object.metadata);

export class PartJson<Type> {
  readonly #style: JsonStyle<Type>;
  readonly #texts = new PartEncodings<string>();

  constructor(style: JsonStyle<Type>) {
    this.#style = style;
  }

  /** The same text as the style's `whole`. */
  write(object: KubeObject, type: Type): string {
    return this.#join(object as object as Json, type).text;
  }

  #text(value: unknown, type: Type): string {
    const cached = this.#texts.get(value, type);
    if (cached !== undefined) return cached;
    const { text, ownLength } = hasKnownMember(value)
      ? this.#join(value as Json, type)
      : this.#whole(value, type);
    return this.#texts.set(value, type, text, ownLength * MAX_BYTES_IN_CHARACTER);
  }

  #whole(value: unknown, type: Type): { text: string; ownLength: number } {
    const text = this.#style.whole(value, type);
    return { text, ownLength: text.length };
  }

  /** Concatenation copies nothing, so the text of a part shares memory with those inside it. */
  #join(value: Json, type: Type): { text: string; ownLength: number } {
    const members = this.#style.members(value, type);
    if (!members) return this.#whole(value, type);
    const isList = Array.isArray(value);
    let text = "";
    let sharedLength = 0;
    for (const [key, memberType] of members) {
      const member = value[key];
      if (member === undefined && !isList) continue;
      const part = this.#text(member ?? null, memberType);
      if (isKnownPart(member)) sharedLength += part.length;
      text += `${text && ","}${isList ? "" : `${this.#style.key(key)}:`}${part}`;
    }
    return { text: isList ? `[${text}]` : `{${text}}`, ownLength: text.length - sharedLength };
  }
}
