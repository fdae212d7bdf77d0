import { expect, test } from "bun:test";
import { bunApi } from "./bun-api.ts";

test.each([
  ["await Bun.sleep(20);", "Bun.sleep"],
  ["let child: Bun.Subprocess;", "Bun.Subprocess"],
  ['import { dlopen } from "bun:ffi";', 'from "bun:ffi"'],
  ['const { serve } = await import("bun");', 'import("bun"'],
  ["const here = import.meta.dir;", "import.meta.dir"],
  ['if (import.meta.dirname.startsWith("/$bunfs")) go();', "/$bunfs"],
])("%s is Bun-specific", (source, found) => {
  expect(bunApi(source)).toBe(found);
});

test.each([
  "// Bun.sleep would do",
  'import type { Socket } from "bun";',
  "/** As Bun.sleep. */",
  " * As Bun.sleep.",
  "const here = import.meta.dirname;",
  'const handlers = ["", "bun"];',
  "const image = `kubun.dev/bun`; // the Bun that runs this",
])("%s runs anywhere", (source) => {
  expect(bunApi(source)).toBeUndefined();
});
