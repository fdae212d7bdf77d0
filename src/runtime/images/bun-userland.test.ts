// @needs linux
import { afterAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { entrypointScript } from "./bun-entrypoint.ts";
import { caBundles, findUserland } from "./bun-userland.ts";
import { LibraryResolver } from "./elf.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-userland-"));
afterAll(() => rmSync(dir, { recursive: true }));

test("what the machine lacks is named, and another architecture's library does not count", () => {
  const libraries = join(dir, "lib");
  mkdirSync(libraries);
  for (const path of new LibraryResolver().sharedObjects(process.execPath))
    symlinkSync(path, join(libraries, basename(path)));
  for (const name of ["libc.so.6", "libz.so.1"]) writeFileSync(join(dir, name), "\x7fELF\x01\x01");
  const { files, missing } = findUserland(
    process.execPath,
    new LibraryResolver([dir, libraries]),
    [],
  );
  expect(missing).toEqual(expect.arrayContaining(["sh", "bash", "libz.so.1"]));
  expect(files.map(({ source }) => source)).not.toContain(join(dir, "libc.so.6"));
});

test("another distribution's CA bundle is at its own path and at Debian's", () => {
  const bundle = join(dir, "ca-bundle.pem");
  writeFileSync(bundle, "");
  expect(caBundles([join(dir, "absent.crt"), bundle])).toEqual([
    { source: bundle, target: bundle },
    { source: bundle, target: "/etc/ssl/certs/ca-certificates.crt" },
  ]);
});

describe.each(["sh", "bash"])("the entrypoint in %s", (shell) => {
  const executables = {
    [`entrypoint-${shell}`]: entrypointScript(shell === "bash"),
    bun: '#!/bin/sh\necho bun "$@"',
    "start.sh": "#!/bin/sh\necho script",
    "main.ts": "#!/usr/bin/env tsx",
    main: "console.log()",
  };
  for (const [name, text] of Object.entries(executables))
    writeFileSync(join(dir, name), text, { mode: 0o755 });

  test.each([
    [[], "bun"],
    [["bun", "index.ts"], "bun index.ts"],
    [["-e", "a  *"], "bun -e a  *"],
    [["start"], "bun start"],
    [["test"], "bun test"],
    [["install"], "bun install"],
    [["exec", "ls"], "bun exec ls"],
    [["."], "bun ."],
    [["./main.ts"], "bun ./main.ts"],
    [["./main"], "bun ./main"],
    [["./start.sh"], "script"],
    [["/bin/sh", "-c", "echo $directory"], "kept"],
  ])("%j prints %j", (args, expected) => {
    const env = { PATH: `${dir}:/usr/bin:/bin`, directory: "kept" };
    const { stdout, stderr } = Bun.spawnSync([`./entrypoint-${shell}`, ...args], { cwd: dir, env });
    expect(`${stdout}${stderr}`).toBe(`${expected}\n`);
  });
});

describe("the entrypoint leaves the environment as it is", () => {
  const entrypoint = join(dir, "entrypoint");
  writeFileSync(entrypoint, entrypointScript(true), { mode: 0o755 });
  const listed = Bun.spawnSync(["/bin/bash", "-c", "compgen -v"], { env: {} }).stdout.toString();
  const ofBash = [...listed.trim().split("\n"), "OLDPWD", "PS1", "PS2", "REPLY", "FUNCNAME"];
  const PATH = "/usr/bin:/bin";

  test.each<[string, Record<string, string>]>([
    ["with none of Bash's variables", { PATH, "log.level": "a\nb", EMPTY: "" }],
    ["with all of them", { ...Object.fromEntries(ofBash.map((name) => [name, "s3 cret"])), PATH }],
    ["with numbers in them", { ...Object.fromEntries(ofBash.map((name) => [name, "1"])), PATH }],
  ])("%s", (_, env) => {
    const { stdout } = Bun.spawnSync([entrypoint, "/usr/bin/env", "-0"], { env });
    const expected = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    expect(stdout.toString().split("\0").slice(0, -1).sort()).toEqual(expected.sort());
  });
});
