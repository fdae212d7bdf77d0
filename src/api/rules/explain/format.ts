// Explanations as text.
import { idOfRef } from "../references/objects.ts";
import { distinct, type Explanation, sentenceOf } from "./explanation.ts";

const MAX_LINE_LENGTH = 500;

/** Logs and messages are others' text, which must not control a terminal or start a line. */
function plain(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are the colors of a log
  const line = text.replace(/\u001b\[[\d;]*m/g, "").replace(/\p{Cc}+/gu, " ");
  return line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH)}…` : line;
}

/** Each cause is indented below what waits for it. Failures come first. Empty if all is well. */
export function formatExplanations(explanations: readonly Explanation[]): string {
  const shown = new Set<string>();
  const linesOf = (some: readonly Explanation[], above?: string): string[] =>
    distinct(some).flatMap(([{ object, verdict, summary, facts, causes }, count]) => {
      const { kind, namespace = above, name } = object;
      const title = `${kind} ${namespace === above ? "" : `${namespace}/`}${name}`;
      const heading = `${title}${count > 1 ? ` and ${count - 1} more` : ""} (${verdict})`;
      if (shown.has(idOfRef(object))) return `${heading}: see above`;
      shown.add(idOfRef(object));
      const own = facts.flatMap((fact) => [
        plain(sentenceOf(fact)),
        ...(fact.log?.lines ?? []).map((line) => `  | ${plain(line)}`),
      ]);
      const below = [...own, ...linesOf(causes, namespace)];
      return [`${heading}: ${summary}`, ...below.map((line) => `  ${line}`)];
    });
  return linesOf(explanations).join("\n");
}
