// Kernels and sandboxes differ in what /proc and /sys have. A file that may be absent is read with
// `readText` or `procFile`, which return undefined for it.
//
// @reads src/
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dir, "../..");

/** Linux has these in every configuration, and so has gVisor. */
const everywhere = [
  "/proc",
  "/proc/*/*",
  "/proc/*/cmdline",
  "/proc/*/comm",
  "/proc/*/fd",
  "/proc/*/fd/*",
  "/proc/*/status",
  "/proc/*/task",
  "/proc/*/task/*/stat",
  "/proc/meminfo",
  "/proc/self",
  "/proc/self/cmdline",
  "/proc/self/fd",
  "/proc/self/fd/*",
  "/proc/self/mountinfo",
  "/proc/self/ns/net",
  "/proc/self/status",
  "/proc/stat",
];

/** Read only after the checks of a node have passed, on a kernel with namespaces. */
const onNodes = [
  "/proc/*/cgroup",
  "/proc/*/fd/2",
  "/proc/*/limits",
  "/proc/*/ns/mnt",
  "/proc/*/ns/net",
  "/proc/self/ns/mnt",
  "/proc/thread-self/net/dev",
  "/proc/thread-self/ns/net",
  "/sys/block/*/dev",
];

/** The caller tests for the file, or catches the error. */
const guarded = [
  "/proc/net/route",
  "/proc/self/smaps_rollup",
  "/proc/sys/*",
  "/proc/thread-self/net/*",
];

const THROWING_READ = /\b(?:readFile|readdir|readlink|open)Sync\(\s*["`](\/(?:proc|sys)\b[^"`]*)/g;

test("no file of /proc or /sys is assumed to exist, except those that are known to", () => {
  const known = new Set([...everywhere, ...onNodes, ...guarded]);
  const assumed = Array.from(new Bun.Glob("src/**/*.ts").scanSync(root))
    .filter((file) => !/\.test\.ts$|\/testing[/.]/.test(file))
    .flatMap((file) =>
      Array.from(readFileSync(join(root, file), "utf8").matchAll(THROWING_READ), ([, path]) => ({
        file,
        path: path!.replace(/\$\{[^}]*\}/g, "*"),
      })),
    );
  expect(assumed.length).toBeGreaterThan(0);
  expect(assumed.filter(({ path }) => !known.has(path))).toEqual([]);
});
