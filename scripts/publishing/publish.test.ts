// scripts/publishing/publish.ts with programs that only print their arguments, and the files that GitHub
// reads.
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kubernetesVersions, releaseOf } from "../../src/api/version.ts";
import { type RunResult, run } from "../../src/platform/process.ts";
import { VERSION } from "../../src/platform/version.ts";
import { notesOf } from "./changelog.ts";

const root = join(import.meta.dirname, "../..");
const dir = mkdtempSync(join(tmpdir(), "kubun-publish-"));
afterAll(() => rmSync(dir, { recursive: true }));
const release = join(dir, "release");
writeFileSync(join(dir, "docker"), '#!/bin/sh\necho "$*"\n', { mode: 0o755 });

const publish = (...args: string[]): Promise<RunResult> =>
  run([process.execPath, join(root, "scripts/publishing/publish.ts"), ...args], {
    env: { PATH: dir },
  });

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

/** The calls of `gh` by the step `files`, if `gh release view` runs this line. */
async function releaseCalls(view: string): Promise<string> {
  const script = `#!/bin/sh\nif [ "$2" = view ]; then ${view}; else echo "$*"; fi\n`;
  writeFileSync(join(dir, "gh"), script, { mode: 0o755 });
  mkdirSync(release, { recursive: true });
  writeFileSync(join(release, "SHA256SUMS"), "");
  return (await publish("files", `--from=${release}`)).stdout;
}

const COMPLETION = `release upload v${VERSION} --clobber ${release}/SHA256SUMS
release edit v${VERSION} --draft=false
`;

test("the GitHub release gets this version's notes, and is a draft until it has every file", async () => {
  const calls = await releaseCalls("exit 1");
  const notes = notesOf(readFileSync(join(root, "CHANGELOG.md"), "utf8"), VERSION);
  expect(calls).toStartWith(`release create v${VERSION} --draft --verify-tag `);
  expect(calls).toEndWith(`--notes=${notes}\n${COMPLETION}`);
});

test("a second run completes a draft, and leaves a published release alone", async () => {
  expect(await releaseCalls("echo true")).toBe(COMPLETION);
  expect(await releaseCalls("echo false")).toBe(`v${VERSION} is already published\n`);
});

test("the action in kind/ has the inputs and outputs of the main one, except those for kubun up and check", () => {
  const namesIn = (file: string): string[] => {
    const { inputs, outputs } = Bun.YAML.parse(readFileSync(join(root, file), "utf8")) as Record<
      string,
      object
    >;
    return Object.keys({ ...inputs, ...outputs });
  };
  expect(["args", "start", "check", ...namesIn("kind/action.yml")]).toEqual(namesIn("action.yml"));
});
