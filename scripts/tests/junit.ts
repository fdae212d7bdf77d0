// Reads the JUnit report that `bun test` writes.

export interface FileResult {
  file: string;
  seconds: number;
  passed: number;
  failed: number;
  /** Names of the skipped tests, after those of their `describe` blocks. */
  skipped: string[];
}

const entities: Readonly<Record<string, string>> = {
  lt: "<",
  gt: ">",
  amp: "&",
  quot: '"',
  apos: "'",
};

function attribute(tag: string, name: string): string {
  const value = new RegExp(` ${name}="([^"]*)"`).exec(tag)?.[1] ?? "";
  return value.replaceAll(/&(\w+);/g, (whole, entity: string) => entities[entity] ?? whole);
}

export function readJunit(xml: string): FileResult[] {
  const results: FileResult[] = [];
  /** The open suites: a file, then its `describe` blocks. */
  const suites: string[] = [];
  let test = "";
  for (const [tag, name] of xml.matchAll(/<(\/?\w+)[^>]*>/g)) {
    if (name === "testsuite") {
      const [tests = 0, failed = 0, skipped = 0, seconds = 0] = [
        "tests",
        "failures",
        "skipped",
        "time",
      ].map((key) => Number(attribute(tag, key)));
      if (suites.length === 0)
        results.push({
          file: attribute(tag, "file"),
          seconds,
          passed: tests - failed - skipped,
          failed,
          skipped: [],
        });
      if (!tag.endsWith("/>")) suites.push(attribute(tag, "name"));
    } else if (name === "/testsuite") suites.pop();
    else if (name === "testcase") test = attribute(tag, "name");
    else if (name === "skipped")
      results.at(-1)?.skipped.push([...suites.slice(1), test].join(" > "));
  }
  return results;
}
