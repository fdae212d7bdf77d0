// A program that imports kubun, after `bun build`, with and without `--compile`.
//
// @not-on-deno it starts no kubun program
// @long
// @reads src/library/ src/apiserver/offload/ src/platform/program.ts src/platform/threads.ts
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ok } from "../support/cluster.ts";
import { root } from "../support/tools.ts";

const timeout = 900_000;
const dir = mkdtempSync(join(tmpdir(), "kubun-compiled-"));
const options = { cwd: dir, env: { HOME: dir }, timeout };
let fromSource: string;

beforeAll(async () => {
  mkdirSync(join(dir, "node_modules"));
  symlinkSync(root, join(dir, "node_modules/kubun"));
  cpSync(join(root, "test/e2e/testdata/compiled-program.ts"), join(dir, "main.ts"));
  fromSource = await ok([process.execPath, "main.ts"], options);
  expect(fromSource).toMatch(/CEL: 422.*rest: 200000.*v2: 0.*check: true/s);
}, timeout);

afterAll(() => rmSync(dir, { recursive: true, force: true }));

const withoutPackage = (command: string): string[] => [
  "unshare",
  "--mount",
  "sh",
  "-c",
  `mount -t tmpfs none "$0" && ${command}`,
  root,
];

test(
  "as a bundle, and without the package, it does what it does from source",
  async () => {
    await ok([process.execPath, "build", "--target=bun", "main.ts", "--outdir=dist"], options);
    // Bun itself is in the package.
    cpSync(process.execPath, join(dir, "bun"));
    expect(await ok(withoutPackage("./bun dist/main.js"), options)).toBe(fromSource);
  },
  timeout,
);

test.each(["--compile", "--compile --minify --bytecode --format=esm", "--compile --aot"])(
  "after %s, and without the package, it does what it does from source",
  async (flags) => {
    await ok(
      [process.execPath, "build", ...flags.split(" "), "main.ts", "--outfile=main"],
      options,
    );
    expect(await ok(withoutPackage("./main"), options)).toBe(fromSource);
  },
  timeout,
);
