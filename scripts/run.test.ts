// Tests when `scripts/run` installs packages, with a fake npm that only records its calls.
//
// @integration
import { expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

type Packages = Record<string, { version: string; optional?: boolean; dev?: boolean }>;

const lock = (packages: Packages) =>
  `${JSON.stringify({ name: "x", packages: { "": { name: "x" }, ...packages } }, null, 2)}\n`;
const a = { "node_modules/a": { version: "1.0.0" } };
const b = { "node_modules/b": { version: "2.0.0" } };

class Clone implements Disposable {
  readonly root: string = mkdtempSync(join(tmpdir(), "kubun-run-"));

  constructor(wanted: Packages, installed?: Packages) {
    for (const dir of ["bin", "scripts", "node_modules", "programs"])
      mkdirSync(join(this.root, dir));
    cpSync(join(import.meta.dirname, "run"), join(this.root, "scripts/run"));
    writeFileSync(join(this.root, "package-lock.json"), lock(wanted));
    if (installed)
      writeFileSync(join(this.root, "node_modules/.package-lock.json"), lock(installed));
    this.writeProgram("programs/npm", 'echo called "$@" >&2');
  }

  writeProgram(path: string, script: string): void {
    writeFileSync(join(this.root, path), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  /** Returns the task's standard error. */
  run(task: string): string {
    const env = { ...process.env, PATH: `${join(this.root, "programs")}:${process.env.PATH}` };
    return Bun.spawnSync(["sh", join(this.root, "scripts/run"), task], {
      env,
      stderr: "pipe",
    }).stderr.toString();
  }

  [Symbol.dispose](): void {
    rmSync(this.root, { recursive: true });
  }
}

test.each<[title: string, wanted: Packages, installed: Packages | undefined, installs: boolean]>([
  ["nothing is installed yet", a, undefined, true],
  ["everything is installed", { ...a, ...b }, { ...a, ...b }, false],
  ["one is missing", { ...a, ...b }, a, true],
  ["one has another version", { "node_modules/a": { version: "1.0.1" } }, a, true],
  ["an installed package is no longer needed", a, { ...a, ...b }, false],
  [
    "one for another platform is missing",
    { ...a, "node_modules/b": { version: "2.0.0", optional: true } },
    a,
    false,
  ],
])("when %s", (_, wanted, installed, installs) => {
  using clone = new Clone(wanted, installed);
  const stderr = clone.run("none");
  expect(stderr.includes("called")).toBe(installs);
  expect(stderr).toContain("unknown task 'none'");
});

test("running kubun installs no development packages, and removes none", () => {
  const wanted = { ...a, "node_modules/b": { version: "2.0.0", dev: true } };
  using fresh = new Clone(wanted);
  expect(fresh.run("install")).toContain("--omit=dev");
  expect(fresh.run("playground")).toContain("--omit=dev");
  mkdirSync(join(fresh.root, "node_modules/typescript"));
  expect(fresh.run("install")).toContain("--include=dev");
  using used = new Clone(wanted, a);
  expect(used.run("install")).toBe("");
  expect(used.run("install-all")).toContain("--include=dev");
});

test("an installation that failed half-way is repeated", () => {
  using clone = new Clone(a);
  clone.writeProgram("programs/npm", "mkdir node_modules/bun; exit 1");
  expect(clone.run("install")).toContain("could not be installed");
  clone.writeProgram("programs/npm", "echo called >&2");
  expect([clone.run("install"), clone.run("install")]).toEqual([
    expect.stringContaining("called"),
    "",
  ]);
});

test.each([
  ["bun", process.execPath, {}],
  [
    "bun below another project's npm",
    process.execPath,
    { INIT_CWD: "/", npm_config_user_agent: "npm/11" },
  ],
  ["npm", "npm", {}],
])("under %s, a task runs in the user's directory", (_, manager, outer) => {
  using clone = new Clone(a, a);
  clone.writeProgram("bin/kubun", "pwd -P");
  writeFileSync(
    join(clone.root, "package.json"),
    JSON.stringify({ scripts: { up: "exec sh scripts/run kubun up" } }),
  );
  const cwd = join(clone.root, "programs");
  const env = {
    PATH: process.env.PATH,
    HOME: clone.root,
    npm_config_update_notifier: "false",
    ...outer,
  };
  expect(Bun.spawnSync([manager, "run", "--silent", "up"], { cwd, env }).stdout.toString()).toBe(
    `${realpathSync(cwd)}\n`,
  );
});
