// What compiled with the last release still compiles.
//
// @peers releases helm kubectl-1.35
// @not-on-deno it runs no cluster
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lastTwoReleases } from "../support/release.ts";
import { describeDeclarations } from "./support/declarations.ts";
import { exportBreaks } from "./support/type-breaks.ts";

const changes: readonly [before: string, after: string, expected?: string][] = [
  [
    "class X { constructor(o: { a?: 1 }) }",
    "class X { constructor(o: { a: 1 }) }",
    "(o).a is now required",
  ],
  ["function X(o: { a?: 1 }): void", "function X(o: { b?: 1 }): void", "(o).a is gone"],
  ["function X(a: 1): void", "function X(a: 1, b: 2): void", " needs more arguments"],
  ["function X(a: 1 | 2): void", "function X(a: 1): void", "(a) was 1 | 2, and is 1"],
  [
    "function X(): Promise<{ a: 1 }>",
    "function X(): Promise<{ a?: 1 }>",
    "()<>.a was 1, and is 1 | undefined",
  ],
  ["function X(f: (a: 1) => void): void", "function X(f: () => void): void", "(f)(a) is gone"],
  ["class X {}", "interface X {}", " is gone"],
  ["function X(a: 1): { a: 1 }", "function X(a: 1 | 2, b?: 3): { a: 1; b?: 2 }"],
  ["function X(): void", "function X(): 1"],
  ["function X(): { a?: 1 }", "function X(): { a?: 1 } & { a: 1 }", "().a is now required"],
  [
    "function X(f: (a: 1 | 2) => void): void",
    "function X(f: (a: 1) => void): void",
    "(f)(a) was 1 | 2, and is 1",
  ],
  ["interface X { a: 1 }", "interface X { a: 1; b: 2 }", ".b is now required"],
  ["interface X { a: 1 }", "interface X { a: 1 | 2 }", ".a was 1, and is 1 | 2"],
  ["class X { #a; f(x: X): void }", "class X { #b; f(x: X): void; g(): void }"],
];

test("the comparison reports each kind of break, and no addition", async () => {
  using cleanup = new DisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-declarations-"));
  cleanup.defer(() => rmSync(dir, { recursive: true }));
  const write = (column: 0 | 1): string => {
    const path = join(dir, `${column}.ts`);
    const lines = changes.map(
      (row, i) => `export declare ${row[column].replaceAll("X", `X${i}`)};`,
    );
    writeFileSync(path, lines.join("\n"));
    return path;
  };
  const expected = changes.flatMap(([, , text], i) => (text ? `X${i}${text}` : []));
  expect((await exportBreaks([[write(0), write(1)]])).sort()).toEqual(expected.sort());
});

await describeDeclarations(lastTwoReleases[0]);
