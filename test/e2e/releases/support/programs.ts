// A release's tests, manual and examples, as its commit has them, around today's executable and
// package. Its sources stay only as the helpers that its tests import.

import {
  chmodSync,
  cpSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../../../src/platform/version.ts";
import { checkOutRelease, type Release } from "../../support/release.ts";
import * as tools from "../../support/tools.ts";
import { changes } from "../changes.ts";

/** The release's own launcher would compile the release's sources. */
const LAUNCHER = `#!/bin/sh
self=$(readlink -f "$0")
export KUBUN_STARTER="$$ $PPID" KUBUN_CALLED="\${0##*/}"
exec "\${self%/*/*}/dist/kubun" "$@"
`;

const pagesOf = (dir: string): string[] => [
  "README.md",
  ...new Bun.Glob("docs/**/*.md").scanSync(dir),
];

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

function useTodaysExecutable(dir: string): void {
  const dist = join(tools.root, "dist");
  for (const entry of readdirSync(dist, { withFileTypes: true }))
    if (entry.name === "kubun" || entry.name === "deno" || entry.isSymbolicLink())
      cpSync(join(dist, entry.name), join(dir, "dist", entry.name), { recursive: true });
  writeFileSync(join(dir, "bin/kubun"), LAUNCHER);
  // This record lists only some of the linked packages, so `bun run` would try to install the rest.
  rmSync(join(dir, "node_modules/.package-lock.json"), { force: true });
}

/** A package manager installs one Hono for a program and for kubun, if kubun's range allows that. */
function shareHono(dir: string): void {
  const wantedBy = (root: string): string =>
    JSON.parse(readFileSync(join(root, "package.json"), "utf8")).dependencies.hono;
  if (!Bun.semver.satisfies(wantedBy(dir).replace("^", ""), wantedBy(tools.root))) return;
  rmSync(join(dir, "node_modules/hono"));
  symlinkSync(join(tools.root, "node_modules/hono"), join(dir, "node_modules/hono"));
}

/** Makes `import … from "kubun"` lead to this checkout. */
function useTodaysPackage(dir: string): void {
  edit(join(dir, "package.json"), (text) =>
    JSON.stringify({ ...JSON.parse(text), exports: undefined }),
  );
  // Its tests list the exports.
  for (const file of new Bun.Glob("scripts/public/*.ts").scanSync(dir))
    edit(join(dir, file), (text) => text.replace("../../package.json", "kubun/package.json"));
  edit(join(dir, "tsconfig.json"), (text) => {
    const config = JSON.parse(text);
    delete config.compilerOptions.paths;
    return JSON.stringify(config);
  });
  rmSync(join(dir, "node_modules/kubun"), { force: true });
  symlinkSync(tools.root, join(dir, "node_modules/kubun"));
  shareHono(dir);
  // Some of its tests make a project of their own, and link the package there.
  for (const file of new Bun.Glob("test/e2e/**/*.ts").scanSync(dir))
    edit(join(dir, file), (text) =>
      text.replaceAll(
        /(?<=symlinkSync\()root(?=, join\(\w+, "node_modules\/kubun"\)\))/g,
        JSON.stringify(tools.root),
      ),
    );
}

/** That image is made of this machine's files, so it follows the machine and not the release. */
function useTodaysPostgresImage(dir: string): void {
  const file = "test/e2e/support/postgres.ts";
  cpSync(join(tools.root, file), join(dir, file));
}

/** The version number is the one output that has to differ. */
function expectTodaysVersion(dir: string): void {
  const { version } = JSON.parse(readFileSync(join(dir, "package.json"), "utf8"));
  const number = new RegExp(`(?<![\\d.])${RegExp.escape(version)}(?!\\.?\\d)`, "g");
  for (const file of ["package.json", "src/platform/version.ts", ...pagesOf(dir)])
    edit(join(dir, file), (text) => text.replaceAll(number, VERSION));
}

function applyUpgradeSteps(dir: string): void {
  for (const { file, before, after } of changes)
    edit(join(dir, file), (text) => {
      if (!text.includes(before)) throw new Error(`${file} lacks this text: ${before}`);
      return text.split(before).join(after);
    });
}

export async function checkOutPrograms(commit: string): Promise<Release> {
  const release = await checkOutRelease(commit);
  try {
    // Its tests run commands as other users too.
    chmodSync(release.dir, 0o755);
    useTodaysExecutable(release.dir);
    useTodaysPackage(release.dir);
    useTodaysPostgresImage(release.dir);
    expectTodaysVersion(release.dir);
    applyUpgradeSteps(release.dir);
    return release;
  } catch (error) {
    await release[Symbol.asyncDispose]();
    throw error;
  }
}
