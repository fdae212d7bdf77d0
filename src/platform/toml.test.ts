import { expect, test } from "bun:test";
import { parseToml } from "./toml.ts";

test("tables keep their order, also in a file that Windows has saved", () => {
  const parsed = parseToml('\ufeff[host.b]\r\nx = 1\r\n[host.a]\r\ny = ["z"]\r\n');
  expect(JSON.stringify(parsed)).toBe('{"host":{"b":{"x":1},"a":{"y":["z"]}}}');
});

test("an error has its line, and quotes nothing", () => {
  expect(() => parseToml('password = "hunter2"\nb = = 2')).toThrow(/^line 2: (?![\s\S]*hunter2)/);
});
