import { expect, test } from "bun:test";
import { areas, withoutEffect } from "./critical.ts";
import { idOf, type Mutant, planted, TRACER, traced } from "./mutant.ts";
import { mutantsOf } from "./operators.ts";
import { sourceOf } from "./run.ts";

const source = "return 2 < 1 && 3 < 4";

function at(text: string, replacement = "true"): Mutant {
  const start = source.indexOf(text);
  return { file: "a.ts", start, end: start + text.length, replacement, name: text };
}

const namesIn = (code: string): string[] => mutantsOf("a.ts", code).map(({ name }) => name);

test("a planted expression binds as the one that it replaces", () => {
  expect(new Function(planted(source, at("2 < 1")))()).toBe(true);
  expect(new Function(planted(source, at("3 < 4", "false || true")))()).toBe(false);
});

test("traced code has the same result, and reports the places that it evaluates", () => {
  const mutants = [at("2 < 1 && 3 < 4"), at("2 < 1"), at("3 < 4"), { ...at("2"), file: "b.ts" }];
  const reached = new Set<number>();
  const run = new Function(TRACER, traced(source, "a.ts", mutants));
  expect(run((index: number) => reached.add(index))).toBe(false);
  expect(reached).toEqual(new Set([0, 1]));
});

test("a statement is dropped or traced with the expressions in it, also after non-ASCII text", () => {
  const code = `const list = ["→"]; list.some((item) => list.push(item)); list.push("b");`;
  const mutants = mutantsOf("a.ts", code);
  const result = (text: string): unknown => new Function(TRACER, `${text} return list`)(() => {});
  expect(result(traced(code, "a.ts", mutants))).toEqual(["→", "→", "b"]);
  expect(result(planted(code, mutants[0]!))).toEqual(["→", "b"]);
});

test("mutants change conditions, bounds and variables, and drop statements but no log line", () => {
  const code = `function f(used: number, limit: number, name: string): void {
    if (name && used > limit + 1) refuse();
    log.info("Counted", { isFull: used === limit });
    count();
    count();
  }`;
  expect(namesIn(code)).toEqual([
    "f: name && used > limit + 1 → false",
    "f: name → true",
    "f: used > limit + 1 → true",
    "f: used > limit + 1 → used >= limit + 1",
    "f: used → limit in used > limit + 1",
    "f: limit + 1 → limit",
    "f: limit → used in limit + 1",
    "f: drop count();",
    "f: drop count(); (2)",
  ]);
});

test("a variable is replaced only by one that is in scope, has a value and is used alike", () => {
  const code = `function f(old) {
    { const gone = load(); use(gone.spec); }
    use(old.spec);
    const next = load();
    return next.spec;
  }`;
  expect(namesIn(code).filter((name) => name.includes("→"))).toEqual([
    "f: gone → old in gone.spec",
    "f: next → old in next.spec",
  ]);
});

test.each(Object.entries(areas))("each mutant without effect in %s still exists", (name, area) => {
  const mutants = area.files.flatMap((file) => mutantsOf(file, sourceOf(file)));
  expect(withoutEffect(name).difference(new Set(mutants.map(idOf)))).toEqual(new Set());
});

test("the nightly workflow runs every area", () => {
  const { jobs } = Bun.YAML.parse(sourceOf(".github/workflows/mutation.yml")) as {
    jobs: { mutants: { strategy: { matrix: { area: string[] } } } };
  };
  expect(new Set(jobs.mutants.strategy.matrix.area)).toEqual(new Set(["", ...Object.keys(areas)]));
});
