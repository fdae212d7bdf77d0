// The compiler does not report a misspelled optional field in a literal that is spread into another.
// Biome's noUselessSpread would also reject the arrays that group a program's arguments.
//
// @reads src/ test/ bench/ scripts/ examples/
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dir, "../..");

const LITERAL_SPREAD = /(?:^|[{,])\s*\.\.\.\{/m;

test("no object literal is spread into another", () => {
  const files = Array.from(
    new Bun.Glob("{src,test,bench,scripts,examples}/**/*.{ts,tsx}").scanSync(root),
  ).filter((file) => !file.includes("/node_modules/"));
  expect(files.length).toBeGreaterThan(0);
  const spreading = files.filter((file) =>
    LITERAL_SPREAD.test(readFileSync(join(root, file), "utf8")),
  );
  expect(spreading).toEqual([]);
});
