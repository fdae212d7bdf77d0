// @integration
import { afterEach, beforeEach, describe, expect, setSystemTime, test } from "bun:test";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { runSync } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { readArchive } from "../images/archive.ts";
import { pauseProgram } from "../sandbox/pause.ts";
import { configOf } from "../testing/archives.ts";
import { buildImage } from "./build.ts";
import { BuildContext } from "./context.ts";
import { copiedCredentials } from "./copied-credentials.ts";
import { LayerDigests } from "./layer-digests.ts";
import { isPackage, openProject, whyNoCommand } from "./project.ts";
import { hasReliableTimes } from "./timestamps.ts";

const LARGE = 2 << 20;
let scratch: string;
let dir: string;

function write(path: string, content: string | Buffer = ""): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), content);
  utimesSync(join(dir, path), 1, 1);
}

beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), "kubun-project-"));
  dir = join(scratch, "app");
  write("package.json", '\uFEFF{"scripts": {"start": "bun ."}, "dependencies": {"a": "1"}}');
});
afterEach(() => {
  setSystemTime();
  rmSync(scratch, { recursive: true });
});

test.skipIf(lacks("git"))(
  "a project has its dependencies despite .dockerignore, and not .git",
  async () => {
    for (const path of ["node_modules/.store/a/index.js", "notes"]) write(path);
    runSync(["git", "init", "--quiet", dir]);
    symlinkSync(".store/a", join(dir, "node_modules/a"));
    write(".dockerignore", "**/node_modules/\r\nnotes\r\n");
    expect((await openProject(dir))!.context.names("")).toEqual([
      ".dockerignore",
      "node_modules",
      "package.json",
    ]);
  },
);

test("a dependency that the image would lack is refused", async () => {
  await expect(openProject(dir)).rejects.toThrow(
    "the dependency a is not installed: run 'bun install'",
  );
  write("../a/index.js");
  mkdirSync(join(dir, "node_modules"));
  symlinkSync("../../a", join(dir, "node_modules/a"));
  await expect(openProject(dir)).rejects.toThrow("a link that leaves the directory");
});

test.each(["**/dist", "*"])("the line %s leaves the dependencies whole", async (line) => {
  for (const path of ["node_modules/a/dist/index.js", "node_modules/a/.env", "dist/index.js"])
    write(path);
  write(".dockerignore", `${line}\n**/.env`);
  const { context } = (await openProject(dir))!;
  expect(context.names("/node_modules/a")).toEqual(["dist"]);
  expect(context.names("")).not.toContain("dist");
});

test("the dependencies of a workspace's members must be installed too", async () => {
  write("package.json", '{"scripts": {"start": "bun ."}, "workspaces": ["apps/*", "!apps/old"]}');
  write("apps/old/package.json", '{"dependencies": {"c": "1"}}');
  write("apps/web/package.json", '{"dependencies": {"a": "1", "b": "1"}}');
  write("node_modules/a/index.js");
  await expect(openProject(dir)).rejects.toThrow("the dependency b is not installed");
  write("apps/web/node_modules/b/index.js");
  expect((await openProject(dir))!.warnings).toEqual([]);
});

test("a missing tool, an ignored file and a link that leaves the project get warnings", async () => {
  write(
    "package.json",
    '{"scripts": {"start": "tsx ./a.ts dist/b.js"}, "devDependencies": {"tsx": "1"}}',
  );
  for (const path of ["a.ts", "dist/b.js", "../shared.env"]) write(path);
  write(".dockerignore", "dist");
  symlinkSync("../shared.env", join(dir, "settings"));
  expect((await openProject(dir))!.warnings).toEqual(
    ["uses tsx", "names dist/b.js", "link settings"].map((text) => expect.stringContaining(text)),
  );
});

test("a link to a sibling directory of its own name gets a warning", async () => {
  for (const path of ["node_modules/a/index.js", "../shared/index.js"]) write(path);
  symlinkSync("../shared", join(dir, "shared"));
  expect((await openProject(dir))!.warnings).toEqual([expect.stringContaining("the link shared")]);
});

test.each([
  ["^5.1.0", "4.16.4", 1],
  ["^5.10.0", "5.9.0", 1],
  ["^4.1.0", "5.0.0", 1],
  ["^5.9.0", "5.10.0", 0],
  ["5", "5.2.0", 0],
  [">=4", "5.0.0", 0],
])("a dependency %s that is installed as %s gets %d warnings", async (range, version, count) => {
  write(
    "package.json",
    JSON.stringify({ scripts: { start: "bun ." }, dependencies: { a: range } }),
  );
  write("node_modules/a/package.json", JSON.stringify({ version }));
  expect((await openProject(dir))!.warnings).toHaveLength(count);
});

test("sources that get no command are told the remedy", () => {
  const reason = () => whyNoCommand(new BuildContext(dir));
  write("package.json", '{"workspaces": ["apps/*"]}');
  write("apps/docs/package.json", "{}");
  expect(reason()).toContain('"start": "bun index.ts"');
  write("apps/server/package.json", '{"scripts": {"start": "bun ."}}');
  expect(reason()).toContain('"start": "bun run --cwd apps/server start"');
  write("deno.json", "{}");
  expect(reason()).toContain("FROM denoland/deno");
  write("bin/sh");
  expect(reason()).toBeUndefined();
});

test.each([
  ["bun run --hot src/index.ts", "bun run src/index.ts"],
  ["bun run --watch src/index.ts", "bun run src/index.ts"],
  ["vite", "bun run dev"],
])("a project with only the dev script %s is told its start script", (dev, start) => {
  write("package.json", JSON.stringify({ scripts: { dev } }));
  expect(whyNoCommand(new BuildContext(dir))).toEndWith(`"start": "${start}"`);
});

test("package.json may have comments and trailing commas, as in Bun", async () => {
  write(
    "package.json",
    `// A "project"
    {"homepage": "https://example.com/*", /* {
    } */ "scripts": {"a": "\\",}", "start": "bun a/b.ts", // */
    },}`,
  );
  expect((await openProject(dir))!.warnings).toEqual([expect.stringContaining("names a/b.ts")]);
});

test.each([
  [{ start: "vite preview --host" }, "", "vite preview serves dist"],
  [{ start: "bun run preview", preview: "vite preview" }, "", "vite preview serves dist"],
  [{ start: "next start" }, "dist/index.html", "next start serves .next"],
  [{ start: "vite preview" }, "dist/index.html", undefined],
  [{ start: "vite preview" }, "vite.config.ts", undefined],
  [{ start: "bun run --cwd api main.ts" }, "api/main.ts", undefined],
  [{ start: "vite build && vite preview" }, "", undefined],
  [{ start: "vite preview", prestart: "bun run build" }, "", undefined],
])("the scripts %j with the file %p get the warning %p", async (scripts, file, warning) => {
  write("package.json", JSON.stringify({ scripts }));
  if (file) write(file, "outDir");
  expect((await openProject(dir))!.warnings).toEqual(
    warning ? [expect.stringContaining(warning)] : [],
  );
});

test("a root file system, or a package without a start script, is no project", async () => {
  write("package.json", "{");
  await expect(openProject(dir)).rejects.toThrow("package.json is not valid JSON");
  write("package.json", "{}");
  expect([isPackage(dir), await openProject(dir)]).toEqual([true, undefined]);
  write("bin/sh");
  expect(isPackage(dir)).toBe(false);
});

test.each([
  ["COPY --chown=1 . /app", [".env", "api/.env.local"]],
  ['COPY ["api", "/app"]', ["api/.env.local"]],
  ["ADD .env* ./", [".env"]],
  ["COPY --exclude=api . .", [".env"]],
  ["COPY package.json .\nCOPY --from=build . .\nCOPY $X .", []],
])("with the Dockerfile %j, the copied .env files are %j", (dockerfile, expected) => {
  for (const path of [".env", ".env.example", ".env.test", "api/.env.local", "node_modules/a/.env"])
    write(path);
  write(".dockerignore", ".env.test");
  expect(copiedCredentials(new BuildContext(dir), dockerfile)).toEqual(
    expected.map((path) => `/${path}`),
  );
});

test.skipIf(lacks(["ext4, XFS, btrfs or F2FS", hasReliableTimes(tmpdir())]))(
  "after an edit, the archive lacks the dependencies, and has the ID of a full build",
  async () => {
    async function build(cache = "digests"): Promise<{ id: string; hasDependencies: boolean }> {
      const { context, dockerfile } = (await openProject(dir))!;
      const file = join(scratch, "Dockerfile");
      writeFileSync(file, dockerfile);
      const digests = new LayerDigests(join(scratch, cache));
      const base = async () => ({ config: configOf([]) });
      return buildImage({ dir, name: "app:1", file, context, digests, base }, async (image) => ({
        id: image.id,
        hasDependencies: statSync(image.archive).size > LARGE,
      }));
    }
    write("node_modules/a/index.js", Buffer.alloc(LARGE, "a"));
    setSystemTime(Date.now() + 3_600_000);
    await build();
    write("index.ts", "edited");
    const full = await build("Dockerfile/not-writable");
    expect(full.hasDependencies).toBe(true);
    expect(await build()).toEqual({ id: full.id, hasDependencies: false });
    // With the same size and mtime.
    write("node_modules/a/index.js", Buffer.alloc(LARGE, "b"));
    expect((await build()).id).not.toBe(full.id);
  },
);

/** Builds the project, and returns the paths of each layer's files by the layer's digest. */
async function buildLayers(): Promise<Map<string, string[]>> {
  const { context, dockerfile } = (await openProject(dir))!;
  const file = join(scratch, "Dockerfile");
  writeFileSync(file, dockerfile);
  const base = async () => ({ config: configOf([]) });
  const filesIn = (tar: string): string[] =>
    Bun.spawnSync(["tar", "-tf", tar])
      .stdout.toString()
      .match(/^.*[^/\n]$/gm) ?? [];
  return buildImage({ dir, name: "app:1", file, context, base }, async ({ archive }) => {
    const [read] = await readArchive(archive, mkdtempSync(join(scratch, "read-")), []);
    const { diff_ids } = read!.image.config.rootfs;
    return new Map(diff_ids.map((digest, i) => [digest, filesIn(read!.layers[i]!)]));
  });
}

describe.each(["node_modules", "node_modules/.bun", "node_modules/.pnpm"])(
  "with packages in %s",
  (packages) => {
    const names = [..."abcdefghijklmnopqrstuvwxyz0A_"].flatMap((first) => [
      `${first}1`,
      `@${first}/1`,
    ]);
    const installed = [...names, "node_modules/link"].map((name) => `${packages}/${name}/index.js`);
    const paths = [...installed, "node_modules/.vite/results.json", "node_modules/a/index.js"];

    async function filesRepeatedAfter(change: () => void): Promise<string[]> {
      const before = await buildLayers();
      change();
      return [...(await buildLayers())].flatMap(([digest, files]) =>
        before.has(digest) ? [] : files,
      );
    }

    beforeEach(() => {
      for (const path of paths) write(path);
    });

    test("each file is in exactly one layer", async () => {
      const expected = [...paths, "package.json"].map((path) => `app/${path}`);
      expect([...(await buildLayers()).values()].flat().sort()).toEqual(expected.sort());
    });

    test("a tool's cache or a new package repeats few dependencies", async () => {
      const afterTests = await filesRepeatedAfter(() =>
        write("node_modules/.vite/results.json", "1"),
      );
      expect(afterTests.filter((path) => /\/@?[a-z]\/?1\//.test(path))).toEqual([]);
      const afterAdding = await filesRepeatedAfter(() => {
        write(`${packages}/s2/index.js`);
        utimesSync(join(dir, packages), 5, 5);
      });
      expect(afterAdding.filter((path) => /\/@?[a-z]\/?\d\//.test(path))).toEqual(
        ["s1", "s2"].map((name) => `app/${packages}/${name}/index.js`),
      );
    });
  },
);

test("a project with a static program has its files in / too", async () => {
  for (const path of ["node_modules/a/index.js", "lib/data", "etc"]) write(path);
  write("server", "#!/bin/sh");
  chmodSync(join(dir, "server"), 0o755);
  const inRoot = async () =>
    [...(await buildLayers()).values()].flat().filter((path) => !path.startsWith("app/"));
  expect(await inRoot()).toEqual([]);
  write("server", Buffer.from(pauseProgram()));
  expect(await inRoot()).toEqual(["package.json", "server", "lib/data"]);
});

test("a project's files never replace those of the base image", async () => {
  const replacing = ["bin/env", "bin/cat/file", "etc/passwd", "etc/ssl", "usr/local"];
  for (const path of ["node_modules/a/index.js", "etc/app.conf", ...replacing]) write(path);
  write("bin/migrate", Buffer.from(pauseProgram()));
  chmodSync(join(dir, "bin/migrate"), 0o755);
  const paths = [...(await buildLayers()).values()].flat();
  expect(paths).toContainValues(replacing.map((path) => `app/${path}`));
  expect(paths.filter((path) => !path.startsWith("app/"))).toEqual([
    "etc/app.conf",
    "package.json",
    "bin/migrate",
  ]);
});
