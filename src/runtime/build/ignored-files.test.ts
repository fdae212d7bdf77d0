// @integration
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { runSync } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import { BuildContext } from "./context.ts";
import { openProject } from "./project.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-ignored-"));
});
afterEach(() => rmSync(dir, { recursive: true }));

function write(path: string, content = ""): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), content);
}

const filesOf = (context: BuildContext): string[] =>
  [...context.files()]
    .flatMap(([path, { type }]) => (type === "directory" ? [] : path.slice(1)))
    .sort();

const git = (cwd: string, ...args: string[]): string =>
  runSync(["git", "-C", cwd, "-c", "core.excludesFile=/dev/null", ...args]).stdout;

test("what Git ignores is left out, except dependencies and build output", () => {
  const kept = [
    "node_modules/a/data.db",
    "dist/data.json",
    "web/.next/server.js",
    "lib/index.js",
    "compiled/main.js",
    "compiled/chunk.js",
    "src/a.js",
    "src/a.ts",
    "asked/for.db",
  ];
  const leftOut = ["app.db", "config/local.js", "secrets/password.txt", "src/lib/secrets.json"];
  for (const path of [...kept, ...leftOut]) write(path);
  write("server", "\x7fELF");
  write("package.json", JSON.stringify({ scripts: { start: "bun ./compiled/main.js" } }));
  write(".dockerignore", "!asked");
  write(
    ".gitignore",
    "node_modules\r\ndist/*\n.next\n/lib\ncompiled\n*.js\n*.db\nsecrets*\nserver\nasked",
  );
  const { context } = openProject(dir)!;
  const settings = [".dockerignore", ".gitignore", "package.json"];
  expect(filesOf(context)).toEqual([...kept, ...settings, "server"].sort());
  expect(context.gitIgnoredPaths.sort()).toEqual(leftOut.with(2, "secrets"));
  const output = ["compiled", "dist", "lib", "node_modules", "server", "src/a.js", "web/.next"];
  expect(context.copiedIgnoredPaths.sort()).toEqual(output);
  expect(filesOf(new BuildContext(dir))).toEqual(expect.arrayContaining(leftOut));
});

test("a directory that its repository ignores is built whole", () => {
  write(".git/HEAD");
  write(".gitignore", "*");
  write("scratch/box/a");
  expect(filesOf(BuildContext.withoutCredentials(join(dir, "scratch/box")))).toEqual(["a"]);
});

test.skipIf(lacks("git"))(
  "the files of a directory in a repository are those that Git lists",
  () => {
    const random = seeded();
    const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
    const names = ["a", "b.log", "c d", "#e"];
    const parts = [...names, "*", "**", "*.log", "?", "[ab]*", "[!a]", "\\#e", "p"];
    const pattern = (): string =>
      `${pick(["", "", "!"])}${pick(["", "", "/", `${pick(parts)}/`])}${pick(parts)}${pick(["", "", "/", " "])}`;
    const files = ["p/", "p/x/", "p/x/y/"].flatMap((parent) => names.map((name) => parent + name));
    for (const path of [...files, "p/z/a/a", "p/z/b.log/a"]) write(path);
    git(dir, "init", "--quiet");
    git(dir, "add", "p/x/y/b.log");
    for (let round = 0; round < rounds(100); round++) {
      const rules = [".git/info/exclude", ".gitignore", "p/.gitignore", "p/x/.gitignore"].map(
        (file) => [file, Array.from({ length: pick([0, 1, 2]) }, pattern).join("\n")] as const,
      );
      for (const [file, text] of rules) write(file, text);
      if (git(dir, "check-ignore", "--no-index", "p") !== "") continue;
      const listed = git(join(dir, "p"), "ls-files", "-co", "--exclude-standard");
      expect(
        filesOf(BuildContext.withoutCredentials(join(dir, "p"))),
        JSON.stringify(rules),
      ).toEqual(listed.trim().split("\n").sort());
    }
  },
);
