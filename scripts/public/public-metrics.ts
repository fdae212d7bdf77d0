// The names of the metrics. public-metrics.txt has those that must stay, and public-api.ts adds to it.
import { readFileSync } from "node:fs";
import { join } from "node:path";

const src = join(import.meta.dirname, "../../src");

export const metricsFile: string = join(import.meta.dirname, "public-metrics.txt");

/** A metric is a name, an optional type and a help text in one call or row. */
const METRIC =
  /"([a-z]+(?:_[a-z0-9]+)+)",\s*(?:"(?:counter|gauge|histogram)",\s*)?"(?:\[ALPHA\] )?[A-Z][^"]* [^"]*"/g;

/** Expands the PREFIX constant that some files prepend to their metric names. */
function withPrefix(source: string): string {
  const prefix = /const PREFIX = "(\w+)"/.exec(source)?.[1];
  if (!prefix) return source;
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is looked for in a source
  const rows = source.includes("${PREFIX}_${name}")
    ? source.replaceAll(/\[\s*"([a-z]+_)/g, `["${prefix}_$1`)
    : source;
  return rows.replaceAll(/`\$\{PREFIX\}_(\w+)`/g, `"${prefix}_$1"`);
}

/** Reads the sources, because a component registers some metrics only when their feature is used. */
export function currentMetrics(): string[] {
  return [...new Bun.Glob("**/*.ts").scanSync(src)]
    .filter((file) => !/\.test\.ts$|testing|\/gen\//.test(file))
    .flatMap((file) => [...withPrefix(readFileSync(join(src, file), "utf8")).matchAll(METRIC)])
    .map((match) => match[1]!);
}

export const recordedMetrics = (): string[] =>
  readFileSync(metricsFile, "utf8").split("\n").filter(Boolean);
