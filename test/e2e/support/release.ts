// A released version of kubun, from the repository's history, beside this one.
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Need } from "../../../src/testing/needs.ts";
import { ok, run } from "./cluster.ts";
import { cached, must, peerCache } from "./peer-cache.ts";
import { root } from "./tools.ts";

export interface Release extends AsyncDisposable {
  /** The directory of its sources. */
  dir: string;
  /** The command that is `kubun` of that version. */
  program: readonly string[];
}

/** The commits whose clusters the tests upgrade. */
export const releases = [
  "b3dfc06", // 0.1.0
  "d0f1e5f", // 0.2.0, with several control planes
  "597c5941", // 0.2.0
  "81ae7b28", // 0.2.0
  "f5a6a5db", // 0.2.0
  "e3175e433", // 0.3.0
  "9f1a91162", // 0.4.0
  "4da5e0d53", // 0.5.0
  "eda5ec37f", // 0.6.0
  "b9ad24351", // 0.7.0
  "5d0f0b328", // 0.8.0
  "161a5c696", // 0.9.0
  "4705edf15", // 0.10.0
  "a6657b9ce", // 0.11.0
] as const;

/** The release whose manual must work. */
export const PREVIOUS_RELEASE = releases.at(-1)!;

/** Whether this version takes over a cluster that the release still runs: from 0.9.0 on. */
export const isTakenOver = (commit: string): boolean =>
  releases.slice(releases.indexOf("161a5c696")).some((each) => each === commit);

/** A shallow clone lacks earlier releases. */
export async function releaseInHistory(commit: string): Promise<Need> {
  const found = await run(["git", "cat-file", "-e", `${commit}^{commit}`]);
  return [`the commit ${commit} in the history (git fetch --unshallow)`, found.code === 0];
}

interface Manifest {
  version: string;
  dependencies: Record<string, string>;
  devDependencies: Record<string, string>;
}

const manifest = (dir: string): Manifest | undefined => {
  const file = join(dir, "package.json");
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Manifest) : undefined;
};

/**
 * Installs, once, the packages of which a release needs another version than this checkout has.
 * Returns their directory.
 */
export async function fetchReleasePackages(commit: string): Promise<string> {
  const released = JSON.parse(await ok(["git", "show", `${commit}:package.json`])) as Manifest;
  // Its bunfig.toml loads fast-check before every test.
  const { "fast-check": fastCheck } = released.devDependencies;
  const needed = { ...released.dependencies, ...(fastCheck && { "fast-check": fastCheck }) };
  const others = Object.entries(needed).filter(
    ([name, version]) => manifest(join(root, "node_modules", name))?.version !== version,
  );
  const content = JSON.stringify({ dependencies: Object.fromEntries(others) });
  return cached("releases", `release-packages-${Bun.hash(content).toString(16)}`, (scratch) => {
    const dir = join(scratch, "out");
    mkdirSync(join(dir, "node_modules"), { recursive: true });
    writeFileSync(join(dir, "package.json"), content);
    const flags = ["--prefer-offline", "--no-package-lock", "--no-audit", "--no-fund"];
    if (others.length > 0) must(["npm", "install", ...flags], dir);
  });
}

/** Gives a release's checkout those packages, and the others from this checkout. */
async function linkPackages(commit: string, dir: string): Promise<void> {
  const here = join(root, "node_modules");
  const own = await fetchReleasePackages(commit);
  // A scope is a directory of packages.
  const packages = (folder: string) =>
    readdirSync(folder).flatMap((name) =>
      name.startsWith("@")
        ? readdirSync(join(folder, name)).map((part) => join(name, part))
        : [name],
    );
  for (const from of [join(own, "node_modules"), here])
    for (const name of packages(from)) {
      const link = join(dir, "node_modules", name);
      if (existsSync(link)) continue;
      mkdirSync(dirname(link), { recursive: true });
      symlinkSync(join(from, name), link);
    }
}

export async function checkOutRelease(commit: string): Promise<Release> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-release-"));
  const remove = () => rmSync(dir, { recursive: true, force: true });
  try {
    await ok(["sh", "-c", 'git archive "$1" | tar -x -C "$2"', "sh", commit, dir]);
    await linkPackages(commit, dir);
    // Later versions have what it makes in their history.
    const build = join(dir, "scripts/build-wasm.ts");
    if (existsSync(build)) await ok([process.execPath, build]);
  } catch (e) {
    remove();
    throw e;
  }
  return {
    dir,
    program: [join(dir, "node_modules/bun/bin/bun.exe"), join(dir, "src/main.ts")],
    async [Symbol.asyncDispose]() {
      remove();
    },
  };
}

/** The standalone executable of a release, which is compiled once. */
export async function releaseExecutable(commit: string): Promise<string> {
  const entry = `kubun-${commit}`;
  await using release = existsSync(join(peerCache, entry))
    ? undefined
    : await checkOutRelease(commit);
  const dir = cached("releases", entry, (scratch) => {
    // From 0.7.0 on, the default is a native build, which takes minutes.
    const script = readFileSync(join(release!.dir, "scripts/build.ts"), "utf8");
    const flags = script.includes("--bytecode") ? ["--bytecode"] : [];
    must([release!.program[0]!, "scripts/build.ts", ...flags], release!.dir);
    mkdirSync(join(scratch, "out"));
    copyFileSync(join(release!.dir, "dist/kubun"), join(scratch, "out/kubun"));
  });
  return join(dir, "kubun");
}

/** The commits of the releases whose used clusters meet each refusal, and go back after an upgrade. */
export const usedReleases: Readonly<Record<string, string>> = {
  "0.9.0": "161a5c696",
  "0.10.0": "4705edf15",
  "0.11.0": "a6657b9ce",
};
