// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../platform/process.ts";
import { sourceFile } from "../../platform/program.ts";
import { lacks } from "../../testing/needs.ts";
import { commitOf } from "./commit.ts";

const files = [
  ".gitattributes",
  "Dockerfile",
  "bin/kubun",
  "package-lock.json",
  "release/commit",
  "scripts/run",
  "src/main.ts",
];

describe.skipIf(lacks("git", "tar"))("a copy of the repository", () => {
  let dir: string;
  let head: string;
  const sh = (script: string): Promise<string> =>
    mustRun(["sh", "-ec", script], {
      cwd: dir,
      env: { PATH: process.env.PATH, HOME: dir, GIT_CONFIG_NOSYSTEM: "1" },
    });

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "kubun-commit-"));
    for (const file of files) cpSync(sourceFile(`../${file}`), join(dir, "origin", file));
    // These tests may themselves run in an archive.
    await sh("echo '$Format:%H$' >origin/release/commit");
    await sh(
      "cd origin; git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm first",
    );
    head = (await sh("git -C origin rev-parse HEAD")).trim();
  });
  afterAll(() => rmSync(dir, { recursive: true }));

  test("has its commit as a clone, with -dirty once a source is modified", async () => {
    await sh("git clone -q origin clone; echo >>clone/package-lock.json");
    expect(commitOf(join(dir, "clone"))).toBe(head);
    await sh("echo >>clone/src/main.ts");
    expect(commitOf(join(dir, "clone"))).toBe(`${head}-dirty`);
  });

  test("has its commit as an archive", async () => {
    await sh("git -C origin archive --prefix=archive/ HEAD | tar -x");
    expect(commitOf(join(dir, "archive"))).toBe(head);
  });

  test("has the commit that was packed, and never that of the project around it", async () => {
    const installed = join(dir, "origin/node_modules/kubun");
    await sh(`mkdir -p '${installed}/dist'; cp -R origin/release '${installed}'`);
    expect(commitOf(installed)).toBe("unknown");
    await sh(`echo ${"a".repeat(40)} >'${installed}/dist/commit'`);
    expect(commitOf(installed)).toBe("a".repeat(40));
  });

  test("has no carriage returns when it is cloned with core.autocrlf", async () => {
    await sh("git clone -q -c core.autocrlf=true origin windows");
    expect(files.filter((file) => readFileSync(join(dir, "windows", file)).includes("\r"))).toEqual(
      [],
    );
  });
});
