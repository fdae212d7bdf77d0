import { expect, test } from "bun:test";
import { compileFirstSupported } from "./wasm-kernel.ts";

/** A module with nothing but a custom section that has a name of one letter. */
const named = (letter: string): string =>
  Buffer.from(`\0asm\x01\0\0\0\0\x02\x01${letter}`).toString("base64");
const invalid = Buffer.from("\0asm\x01\0\0\0\x7f").toString("base64");

test("takes the first build that the engine accepts", () => {
  expect(
    WebAssembly.Module.customSections(compileFirstSupported([named("a"), named("b")]), "a"),
  ).toHaveLength(1);
  expect(
    WebAssembly.Module.customSections(compileFirstSupported([invalid, named("b")]), "b"),
  ).toHaveLength(1);
});

test("throws the engine's error if it accepts none", () => {
  expect(() => compileFirstSupported([invalid, invalid])).toThrow(WebAssembly.CompileError);
});
