// The here-documents of COPY, which become files.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { toByteString } from "../images/bytes.ts";
import type { Source } from "./copy.ts";
import { type Heredoc, type Instruction, WHITESPACE } from "./dockerfile.ts";
import { rootOwner } from "./image-root.ts";
import { expandDocument, type Variables } from "./words.ts";

/** A delimiter that is also a plain file name, and is quoted as a whole or not at all. */
const SIMPLE_HEREDOC = /^<<-?(["']?)\w[\w.-]*\1$/;

export const isHeredocWord = (word: string): boolean => word.includes("<<");

/**
 * Whether an instruction is a COPY whose here-documents are all simple, terminated, and sources.
 */
export function hasSimpleHeredocs({ name, rawArgs, heredocs }: Instruction): boolean {
  const words = rawArgs.split(WHITESPACE);
  const markers = words.filter(isHeredocWord);
  const areSimple =
    markers.length === heredocs.length && markers.every((word) => SIMPLE_HEREDOC.test(word));
  return name === "COPY" && areSimple && !isHeredocWord(words.at(-1)!);
}

/**
 * Writes a here-document into `dir`. As in BuildKit, the file is named after the delimiter and has
 * the mode 0644.
 */
export function heredocSource(
  { delimiter, text, isQuoted }: Heredoc,
  variables: Variables,
  dir: string,
): Source {
  const source = join(dir, delimiter);
  writeFileSync(source, isQuoted ? text : expandDocument(text, variables));
  return {
    name: delimiter,
    path: `/${delimiter}`,
    file: { type: "file", mode: 0o644, ...rootOwner, mtime: 0n, source: toByteString(source) },
  };
}
