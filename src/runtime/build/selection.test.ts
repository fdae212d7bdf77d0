// @integration
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mustRun, run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import { configOf } from "../testing/archives.ts";
import { buildImage } from "./build.ts";
import { BuildContext } from "./context.ts";
import { emptySubmodules } from "./git.ts";
import { openProject } from "./project.ts";
import { stageContext } from "./stage.ts";

let scratch: string;
let dir: string;

function write(path: string, content = "", parent = dir): void {
  mkdirSync(dirname(join(parent, path)), { recursive: true });
  writeFileSync(join(parent, path), content);
}

const filesOf = (context: BuildContext): string[] =>
  [...context.files()]
    .flatMap(([path, { type }]) => (type === "directory" ? [] : path.slice(1)))
    .map((path) => Buffer.from(path, "latin1").toString())
    .sort();

const copied = async (project = dir): Promise<string[]> =>
  filesOf((await openProject(project))!.context);

const settings = ["user.name=test", "user.email=test@example.com", "protocol.file.allow=always"];
const git = (cwd: string, ...args: string[]): Promise<string> =>
  mustRun(["git", "-C", cwd, ...settings.flatMap((each) => ["-c", each]), ...args]);

const startedBy = (file: string, more: object = {}): string =>
  JSON.stringify({ scripts: { start: `bun ${file}` }, ...more });

describe.skipIf(lacks("git"))("in a repository", () => {
  beforeEach(async () => {
    scratch = mkdtempSync(join(tmpdir(), "kubun-selection-"));
    dir = join(scratch, "app");
    write("package.json", startedBy("."));
    await git(dir, "init", "--quiet");
  });
  afterEach(() => rmSync(scratch, { recursive: true }));

  test("what Git ignores is left out, except dependencies and build output", async () => {
    const kept = [
      "node_modules/a/data.db",
      "dist/data.json",
      "web/.next/server.js",
      "lib/index.js",
      "compiled/main.js",
      "compiled/chunk.js",
      "src/a.js",
      "src/a.ts",
    ];
    const leftOut = ["config/local.js", "data/app.db", "secrets/password", "src/lib/secrets.json"];
    for (const path of [...kept, ...leftOut]) write(path);
    write("server", "\x7fELF");
    write("package.json", startedBy("./compiled/main.js"));
    write(
      ".gitignore",
      "node_modules\ndist/*\n.next\n/lib\ncompiled\n*.js\n*.db\nsecrets*\nserver",
    );
    const { context, selection } = (await openProject(dir))!;
    expect(filesOf(context)).toEqual([...kept, ".gitignore", "package.json", "server"].sort());
    expect(selection.ignored).toEqual(leftOut.with(2, "secrets").map((path) => `/${path}`));
    // The program may create its database there.
    expect(context.find("/data")?.type).toBe("directory");
    expect(filesOf(new BuildContext(dir))).toEqual(expect.arrayContaining(leftOut));
  });

  test("an ignored file is copied if the program imports it, in any way that Bun resolves", async () => {
    const imported = {
      "g/relative.ts": 'export * from "./indirect";',
      "g/indirect/index.ts": "",
      "g/alias.ts": "",
      "g/subpath.js": "",
      "g/required.json": "{}",
      "g/locales/de.js": "",
      "g/text.sql": "",
      "g/worker.ts": "",
      "preload.gen.ts": "",
      "g/style.css": "",
      "g/client/package.json": '{"main": "main.cjs"}',
      "g/client/main.cjs": "",
      "g/client/schema.prisma": "",
      "member/compiled/index.js": "",
    };
    const own = {
      ".gitignore": "g\ncompiled\n*.gen.ts",
      "bunfig.toml": 'preload = ["./preload.gen.ts"]',
      "seed.test.ts": 'import "./g/dump.sql";',
      "package.json": startedBy("index.ts", { imports: { "#sub": "./g/subpath.js" } }),
      "tsconfig.json": '{"compilerOptions": {"paths": {"@/*": ["./g/*"]}}}',
      "index.ts": `#!/usr/bin/env bun
        import "./g/relative.js"; import "@/alias"; import "#sub"; import "./g/client";
        import "member"; import "not-installed"; import "./g/.env"; import "./page.html";
        import sql from "./g/text.sql" with { type: "text" };
        import type { Unused } from "./g/types.ts";
        new Worker(new URL("./g/worker.ts", import.meta.url));
        require("./g/required"); await import(\`./g/locales/\${language}.js\`);`,
      "page.html": '<link rel="stylesheet" href="g/style.css">',
      "template.ts": "<%= not a script %>",
      "member/package.json": '{"exports": "./compiled/index.js"}',
    };
    const others = { "g/.env": "", "g/dump.sql": "", "g/types.ts": "" };
    for (const [path, text] of Object.entries({ ...imported, ...own, ...others }))
      write(path, text);
    mkdirSync(join(dir, "node_modules"));
    symlinkSync("../member", join(dir, "node_modules/member"));
    const { context, selection } = (await openProject(dir))!;
    expect(filesOf(context)).toEqual(
      [...Object.keys({ ...imported, ...own }), "node_modules/member"].sort(),
    );
    expect(selection).toMatchObject({
      secrets: ["/g/.env"],
      ignored: ["/g/dump.sql", "/g/types.ts"],
    });
  });

  test.each([
    ["!data", ["data/a.db", "data/deep/b.db", "dist/c.js"]],
    ["!data/*", ["data/a.db", "data/deep/b.db", "dist/c.js"]],
    ["!**/b.db\ndist", ["data/deep/b.db"]],
    ["!data\ndata/deep\n!data/.env", ["data/.env", "data/a.db", "dist/c.js"]],
    ["!.git/HEAD", [".git/HEAD", "dist/c.js"]],
  ])("the .dockerignore %j has the last word", async (lines, expected) => {
    for (const path of ["data/a.db", "data/deep/b.db", "data/.env", "dist/c.js"]) write(path);
    write(".gitignore", "data\ndist");
    write(".dockerignore", `${lines}\n.*ignore\npackage.json`);
    expect(await copied()).toEqual(expected);
  });

  test("the copy of a file: dependency lacks its secrets, and what its own repository ignores", async () => {
    write("package.json", startedBy(".", { dependencies: { own: "file:../lib" } }));
    for (const parent of [join(scratch, "lib"), join(dir, "node_modules/own")])
      for (const name of ["package.json", ".env", "local.json"]) write(name, "{}", parent);
    write("../lib/.gitignore", "local.json");
    await git(join(scratch, "lib"), "init", "--quiet");
    expect(await copied()).toEqual(["node_modules/own/package.json", "package.json"]);
  });

  test("everything belongs without a repository, and in a directory that its repository ignores", async () => {
    write(".gitignore", "tmp");
    for (const project of [join(dir, "tmp/deep/box"), join(scratch, "plain")]) {
      write("package.json", startedBy("."), project);
      write(".gitignore", "a", project);
      write("a", "", project);
      expect(await copied(project)).toEqual([".gitignore", "a", "package.json"]);
    }
  });

  test.each([
    [".git/index", "damaged", "index file"],
    [".git/HEAD", "damaged", "not a git repository"],
    [".git/config", "[damaged", "bad config line"],
    ["moved/.git", "gitdir: /absent", "not a git repository"],
  ])("a build fails if Git cannot read %s", async (path, content, message) => {
    await git(scratch, "init", "--quiet");
    write(path, content);
    await expect(openProject(dir)).rejects.toThrow(message);
  });

  test("Git runs none of the repository's programs", async () => {
    write(".gitignore", "a");
    write("a");
    await git(dir, "add", ".");
    await git(dir, "config", "core.fsmonitor", `touch ${dir}/monitored;`);
    expect(await copied()).toEqual([".gitignore", "package.json"]);
  });

  test("a clone, a worktree and a submodule give the same image, whose program starts", async () => {
    const random = seeded();
    const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
    const some = <T>(choices: readonly T[]): T[] => choices.filter(() => random() < 0.4);
    const names = ["a.ts", "b.gen.ts", "c d.json", "ü.sql", "e.db"];
    const paths = ["", "src/", "src/x/", "config/"].flatMap((at) => names.map((name) => at + name));
    const patterns = ["*.gen.ts", "*.db", "config/*.json", "x/", "/ü.sql", "config", "!e.db", "c*"];
    const contentOf = (path: string): string =>
      path.endsWith("json") ? '{"url": "postgres://shop:shop@db/shop"}' : "";

    for (let round = 0; round < rounds(5); round++) {
      const at = (name: string): string => join(scratch, `${round}`, name);
      const project = pick(["", "services/api"]);
      const committed = some(paths);
      const local = some(paths.filter((path) => !committed.includes(path)));
      const imported = some([...committed, ...local].filter((path) => /\.(ts|json)$/.test(path)));
      const files = {
        ...Object.fromEntries(committed.map((path) => [path, contentOf(path)])),
        "package.json": startedBy("main.ts"),
        "main.ts": imported.map((path) => `import ${JSON.stringify(`./${path}`)};`).join("\n"),
        ".gitignore": some(patterns).join(pick(["\n", "\r\n"])),
      };
      for (const [path, text] of Object.entries(files))
        write(join(project, path), text, at("origin"));
      await git(at("origin"), "init", "--quiet");
      await git(at("origin"), "add", "--force", ".");
      await git(at("origin"), "commit", "--quiet", "--message=files");
      await git(at(""), "clone", "--quiet", "origin", "clone");
      await git(at("origin"), "worktree", "add", "--quiet", "--detach", at("worktree"));
      await git(at(""), "init", "--quiet", "outer");
      await git(at("outer"), "submodule", "add", "--quiet", at("origin"), "submodule");

      const excluded = some(patterns).join("\n");
      const ids = new Set<string>();
      for (const form of ["clone", "worktree", "outer/submodule"]) {
        const root = join(at(form), project);
        const exclude = ["rev-parse", "--path-format=absolute", "--git-path", "info/exclude"];
        appendFileSync((await git(root, ...exclude)).trim(), excluded);
        for (const path of local) write(path, contentOf(path), root);
        // A checkout gives each file the current time.
        await mustRun(["find", root, "-exec", "touch", "-d", "@1", "{}", "+"]);

        const { context, dockerfile } = (await openProject(root))!;
        const listed = await git(root, "ls-files", "-zco", "--exclude-standard");
        const expected = new Set([...listed.split("\0").slice(0, -1), ...imported]);
        expect(filesOf(context), `${form} of round ${round}`).toEqual([...expected].sort());
        const copy = stageContext(context, at(`${form}-copy`));
        const started = await run([process.execPath, "--no-install", "main.ts"], { cwd: copy });
        expect(started).toMatchObject({ code: 0 });

        write("Dockerfile", dockerfile, at(""));
        const base = async () => ({ config: configOf([]) });
        const options = { dir: root, name: "app:1", file: at("Dockerfile"), context, base };
        ids.add(await buildImage(options, async ({ id }) => id));
      }
      expect(ids.size).toBe(1);
      // The outer repository leaves the submodule's files to the submodule.
      write("package.json", startedBy("."), at("outer"));
      const prefix = join("submodule", project, "/");
      expect((await copied(at("outer"))).filter((path) => path.startsWith(prefix))).toEqual(
        (await copied(join(at("clone"), project))).map((path) => prefix + path),
      );
      expect(await emptySubmodules(at("outer"))).toEqual([]);
      await git(at("outer"), "submodule", "deinit", "--force", "submodule");
      expect(await emptySubmodules(at("outer"))).toEqual(["submodule"]);
    }
  }, 120_000);
});
