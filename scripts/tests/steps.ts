// What a run does besides tests: the checks, the build and the downloads. Each is one process.
import { join } from "node:path";
import { isCondaPeer } from "../../test/e2e/support/conda-forge.ts";
import { root } from "../../test/e2e/support/tools.ts";
import { installedPeers, type Peer } from "./peers.ts";
import { shortLivedProcesses } from "./process.ts";

export interface Step {
  title: string;
  command: readonly string[];
  env?: Readonly<Record<string, string>>;
  /** The titles of the steps that must pass first. */
  after: readonly string[];
  /** Whether the tests that need it are skipped if it fails, unless the run is strict. */
  isOptional?: boolean;
}

const bin = (name: string): string => join(root, "node_modules/.bin", name);
const bun = process.execPath;

const checkCommands: Readonly<Record<string, readonly string[]>> = {
  "lint and format": [bin("biome"), "check", "--error-on-warnings", "."],
  // Each further checker repeats much of the work, and other tasks can use the other CPUs.
  types: [bin("tsc"), "-p", ".", "--checkers", "1"],
  declarations: [bun, "scripts/checks/check-declarations.ts"],
  "generated code": [bun, "scripts/generate.ts", "--check"],
  "dependency directions": [bun, "scripts/checks/check-imports.ts"],
  "unused code": [
    bun,
    "node_modules/knip/bin/knip-bun.js",
    "--config=scripts/checks/knip.jsonc",
    "--no-progress",
  ],
  "third-party notices": [bun, "scripts/checks/check-notices.ts"],
  options: [bun, "scripts/checks/check-options.ts"],
  "feature gates": [bun, "scripts/checks/check-gates.ts"],
};

export const checks: readonly Step[] = Object.entries(checkCommands).map(([name, command]) => ({
  title: `check: ${name}`,
  command,
  env: shortLivedProcesses,
  after: [],
}));

/** Keeps a current executable of either build, and otherwise compiles bytecode. */
export const quickBuild: Step = {
  title: "build",
  command: [bun, "scripts/tests/build.ts"],
  after: [],
};

export const nativeBuild: Step = {
  title: "native build",
  command: [...quickBuild.command, "native"],
  after: [],
};

const DOWNLOAD_PREFIX = "download: ";

export const downloadTitle = (peer: Peer): string => `${DOWNLOAD_PREFIX}${peer}`;
export const isDownload = (title: string): boolean => title.startsWith(DOWNLOAD_PREFIX);

export const denoBuild: Step = {
  title: "build for Deno",
  command: [bun, "scripts/tests/deno-launcher.ts"],
  after: [downloadTitle("deno")],
};

export function downloads(peers: ReadonlySet<Peer>): Step[] {
  const installed = installedPeers.filter((peer) => peers.has(peer));
  return [...peers].map((peer) => {
    const before = installed.includes(peer)
      ? installed.slice(0, installed.indexOf(peer))
      : installed;
    return {
      title: downloadTitle(peer),
      command: [bun, "scripts/tests/peers.ts", peer],
      after: before.map(downloadTitle),
      isOptional: isCondaPeer(peer),
    };
  });
}
