import { expect, test } from "bun:test";
import { bunApi, denoApi } from "./bun-api.ts";

test.each([
  ["await Bun.sleep(20);", "Bun.sleep"],
  ["let child: Bun.Subprocess;", "Bun.Subprocess"],
  ['import { dlopen } from "bun:ffi";', '"bun:ffi"'],
  ['process.getBuiltinModule("bun:jsc");', '"bun:jsc"'],
  ['import type { Socket } from "bun";', 'from "bun"'],
  ["let init: BunFetchRequestInit;", "BunFetchRequestInit"],
  ['const { serve } = await import("bun");', 'import("bun"'],
  ["const here = import.meta.dir;", "import.meta.dir"],
  ['if (import.meta.dirname.startsWith("/$bunfs")) go();', "/$bunfs"],
])("%s is Bun-specific", (source, found) => {
  expect(bunApi(source)).toBe(found);
});

test.each([
  "// Bun.sleep would do",
  "/** As Bun.sleep. */",
  " * As Bun.sleep.",
  "const here = import.meta.dirname;",
  'const handlers = ["", "bun"];',
  "const image = `kubun.dev/bun`; // the Bun that runs this",
])("%s runs anywhere", (source) => {
  expect(bunApi(source)).toBeUndefined();
});

test("the Deno global is found in code, and not in comments", () => {
  expect(denoApi("const { symbols } = Deno.dlopen(name, {});")).toBe("Deno.dlopen");
  expect(denoApi("// Deno.serve would do")).toBeUndefined();
});
