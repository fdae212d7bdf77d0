// The images that a Dockerfile names. This reads any Dockerfile, also one that the built-in builder refuses, and never throws: the
// builder reports what is wrong.
import { parseReference } from "../../api/rules/image-reference.ts";
import { expand, words } from "./dockerfile.ts";

const FROM = /^FROM\s+(?:--\S+\s+)*(\S+)(?:\s+AS\s+(\S+))?$/i;
const FROM_FLAG = /\s--(?:from=|mount=(?:\S+,)?from=)([^\s,]+)/g;

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    // Not valid, or syntax that only another builder knows.
    return undefined;
  }
}

/** As they are written, with variables replaced. */
export function baseImages(dockerfile: string, buildArgs: Readonly<Record<string, string>>): string[] {
  const lines = dockerfile
    .replace(/^[ \t]*#.*\n/gm, "")
    .replace(/\\[ \t]*\r?\n/g, "")
    .split("\n")
    .map((line) => line.trim());
  const globals = new Map<string, string>();
  const stages = new Set(["scratch"]);
  const named: string[] = [];
  for (const line of lines) {
    const [, image, stage] = FROM.exec(line) ?? [];
    const used = image ? [image] : /^(COPY|RUN)\s/i.test(line) ? [...line.matchAll(FROM_FLAG)].map(([, name]) => name!) : [];
    if (named.length === 0 && /^ARG\s/i.test(line))
      for (const word of attempt(() => words(line.slice(4), globals)) ?? []) {
        const [, name = "", value] = /^([^=]*)(?:=(.*))?$/s.exec(word)!;
        globals.set(name, buildArgs[name] ?? value ?? "");
      }
    for (const name of used.map((word) => attempt(() => expand(word, globals)) ?? ""))
      named.push(stages.has(name.toLowerCase()) ? "" : name);
    if (stage) stages.add(stage.toLowerCase());
  }
  // A number is the index of a stage.
  return [...new Set(named)].filter((name) => !/^\d*$/.test(name) && attempt(() => parseReference(name)));
}
