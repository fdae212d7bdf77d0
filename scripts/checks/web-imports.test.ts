import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { omittedModules } from "../bundles/web-modules.ts";
import { nonWebApis } from "./web-imports.ts";

/** Checks an entry point that lazily imports `file`, which has this source. */
function problemsOf(source: string, file = "src/lazy.ts"): string[] {
  const sources = { "entry.ts": `export const load = () => import("./${file}");`, [file]: source };
  return nonWebApis(new Map(Object.entries(sources)), ["entry.ts"]);
}

test.each([
  ['export { join } from "node:path"', "node:path"],
  ['await import("fs")', "fs"],
  ['Buffer.from("a")', "Buffer"],
  ["bytes.readFloatBE()", "readFloatBE"],
  ["use(process.env.HOME)", "process.env"],
  ["setImmediate(run)", "setImmediate"],
  ["setTimeout(run).unref()", ".unref()"],
  ["use(import.meta.dirname)", "import.meta"],
  ["use(new Function(code))", "new Function("],
  ["require(name)", "require("],
  ["crypto.randomUUID()", "crypto.randomUUID"],
])("%s is reported with its file and importer", (source, used) => {
  expect(problemsOf(source)).toEqual([
    expect.stringContaining(`src/lazy.ts, which entry.ts imports, uses ${used}: `),
  ]);
});

test.each([
  'import type { Socket } from "node:net"; export let bytes: Buffer; // process.env',
  'import { Buffer } from "./platform/buffer.ts"; Buffer.from("a").readUInt32LE()',
  "setTimeout(run).unref?.()",
])("%s is allowed", (source) => {
  expect(problemsOf(source)).toEqual([]);
});

test("a module that is omitted or has a web variant may use Node's APIs", () => {
  for (const file of ["src/client/kubeconfig.ts", "src/platform/hash.ts"])
    expect(problemsOf('import "node:fs"', file)).toEqual([]);
});

test("every omitted module exists", () => {
  expect(
    Object.keys(omittedModules).filter(
      (file) => !existsSync(join(import.meta.dirname, "../..", file)),
    ),
  ).toEqual([]);
});
