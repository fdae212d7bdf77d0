// scripts/publish.ts with programs that only print their arguments, and the files that GitHub
// reads.
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kubernetesVersions, releaseOf } from "../src/api/version.ts";
import { type RunResult, run } from "../src/platform/process.ts";
import { VERSION } from "../src/platform/version.ts";
import { notesOf } from "./changelog.ts";

const root = join(import.meta.dirname, "..");
const dir = mkdtempSync(join(tmpdir(), "kubun-publish-"));
afterAll(() => rmSync(dir, { recursive: true }));
for (const program of ["docker", "gh"])
  writeFileSync(join(dir, program), '#!/bin/sh\necho "$*"\n', { mode: 0o755 });

const publish = (...args: string[]): Promise<RunResult> =>
  run([process.execPath, join(root, "scripts/publish.ts"), ...args], { env: { PATH: dir } });

test("a version's notes end at the next version", () => {
  const changelog =
    "# Changelog\n\n## 1.0.0-rc.1\n\nEarly\n\n## 1.0.0\n\nNew\n\n### More\n\n## 0.9.0\n\nOld\n";
  expect([notesOf(changelog, "1.0.0"), notesOf(changelog, "1.0")]).toEqual([
    "New\n\n### More",
    undefined,
  ]);
});

test("only this version's tag is published, and CHANGELOG.md describes it", async () => {
  expect(await publish("check", `v${VERSION}`)).toMatchObject({ code: 0, stderr: "" });
  expect(await publish("check", "v0.0.1")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`its tag is v${VERSION}`),
  });
});

test("each Kubernetes version gets a node image for both architectures", async () => {
  const { stdout } = await publish("manifests", "registry.test/Owner/kubun");
  const name = "registry.test/owner/kubun";
  const pinned = [
    `${name}:${VERSION}`,
    ...kubernetesVersions.map((version) => `${name}-node:${releaseOf(version)}-${VERSION}`),
  ];
  const lines = stdout.trim().split("\n");
  expect(
    lines.map((line) =>
      line
        .split(" ")
        .filter((word) => !word.startsWith("--tag="))
        .slice(3),
    ),
  ).toEqual(pinned.map((image) => [`${image}-amd64`, `${image}-arm64`]));
  expect(lines.map((line) => /--tag=(\S+)/.exec(line)?.[1])).toEqual(pinned);
});

test("the GitHub release gets every file, and this version's notes", async () => {
  const release = join(dir, "release");
  mkdirSync(release);
  writeFileSync(join(release, "SHA256SUMS"), "");
  const { stdout } = await publish("files", `--from=${release}`);
  expect(stdout).toStartWith(`release create v${VERSION} --verify-tag `);
  expect(stdout).toEndWith(
    `--notes=${notesOf(readFileSync(join(root, "CHANGELOG.md"), "utf8"), VERSION)} ${release}/SHA256SUMS\n`,
  );
});

test("the action in kind/ has the inputs and outputs of the main one, except those for kubun up", () => {
  const namesIn = (file: string): string[] => {
    const { inputs, outputs } = Bun.YAML.parse(readFileSync(join(root, file), "utf8")) as Record<
      string,
      object
    >;
    return Object.keys({ ...inputs, ...outputs });
  };
  expect(["args", "start", ...namesIn("kind/action.yml")]).toEqual(namesIn("action.yml"));
});
