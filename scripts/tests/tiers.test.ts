import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { chooseFiles } from "./choose.ts";
import type { Flags } from "./flags.ts";
import { findTestFiles, parts } from "./plan.ts";

const root = join(import.meta.dirname, "../..");
const files = findTestFiles(root);
const read = (path: string): string => readFileSync(join(root, path), "utf8");

const chosen = (flags: Partial<Flags>): string[] =>
  chooseFiles(root, files, { paths: [], ...flags } as Flags, true, "linux").files.map(
    ({ path }) => path,
  );

test("each file is in exactly one of the gate, the long tests and the machine tests", () => {
  const runs = [{ cost: ["quick", "gate"] }, { cost: ["long"] }, { tier: ["machine"] }];
  expect(runs.flatMap(chosen).sort()).toEqual(files.map(({ path }) => path));
  expect(chosen({ all: true })).toHaveLength(files.length);
});

test.each([
  "src/apiserver/",
  "src/store/",
  "src/controllers/",
  "src/scheduler/",
  "src/dns/",
  "src/kubelet/",
  "src/proxy/",
  "src/flannel/",
  "src/calico/",
  "src/scheduler/kernel.test.ts",
  "src/network/maglev/maglev.test.ts",
  "src/flannel/udp/kernel.test.ts",
  "src/library/deployment.test.ts",
])("the quick tests include %s", (prefix) => {
  expect(chosen({}).filter((path) => path.startsWith(prefix))).not.toBeEmpty();
});

test("on macOS, the quick tests leave out the files that need Linux, and say how many", () => {
  const onMac = chooseFiles(root, files, { paths: [] } as unknown as Flags, false, "darwin");
  const leftOut = chosen({}).filter((path) => !onMac.files.some((file) => file.path === path));
  expect(leftOut).toContain("src/platform/boot-time.test.ts");
  expect(onMac.notes).toEqual([`Left out, because they need Linux: ${leftOut.length} files.`]);
});

test("a unit file that needs another program has the tag @integration", () => {
  const needsProgram = /lacks\(\s*"\w|^\/\/ @peers|testing\/executable\.ts/m;
  expect(chosen({}).filter((path) => needsProgram.test(read(path)))).toEqual([]);
});

test("each long file names its subject, by paths that exist", () => {
  const matchesAPath = (prefix: string): boolean => {
    const dir = join(root, dirname(prefix));
    return existsSync(dir) && readdirSync(dir).some((name) => name.startsWith(basename(prefix)));
  };
  for (const { path, declared } of files.filter(({ cost }) => cost === "long")) {
    expect(declared.reads, path).not.toBeEmpty();
    expect(
      declared.reads.filter((prefix) => !matchesAPath(prefix)),
      path,
    ).toEqual([]);
  }
});

test("the scheduled workflow runs every part of test:all", () => {
  expect(Bun.YAML.parse(read(".github/workflows/test-all.yml"))).toMatchObject({
    jobs: { part: { strategy: { matrix: { part: parts } } } },
  });
});
