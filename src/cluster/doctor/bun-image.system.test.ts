// The utilities of kubun.dev/bun, on machines that have them as one program with many names.
import { afterAll, expect, test } from "bun:test";
import {
  copyFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { which } from "../../platform/runtime/which.ts";
import { writeUserland } from "../../runtime/images/bun.ts";
import { findUserland, type Userland } from "../../runtime/images/bun-userland.ts";
import { LibraryResolver } from "../../runtime/images/elf.ts";
import { lacks } from "../../testing/needs.ts";
import { probeUtility } from "./bun-image.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-utilities-"));
afterAll(() => rmSync(dir, { recursive: true }));
const isUnavailable = lacks("root", "unshare", "busybox");

/** Creates a utility at `path`. */
type Install = (path: string, program: string) => void;

const script =
  (text: string): Install =>
  (path, program) =>
    writeFileSync(path, text.replace("PROGRAM", program), { mode: 0o755 });

function machineWith(install: Install): Userland {
  const bin = mkdtempSync(join(dir, "bin-"));
  const program = join(bin, "busybox");
  copyFileSync(which("busybox")!, program);
  for (const name of ["sh", "env"]) linkSync(program, join(bin, name));
  install(join(bin, "ls"), program);
  return findUserland(process.execPath, new LibraryResolver(), [bin]);
}

const hardLink: Install = (path, program) => linkSync(program, path);

test.skipIf(isUnavailable).each<[string, Install]>([
  ["a hard link", hardLink],
  ["a symbolic link", (path) => symlinkSync("busybox", path)],
  ["a script for that program, as in Fedora's coreutils-single", script("#!PROGRAM true\n")],
  ["a shell script with its path", script('#!/bin/sh\nexec PROGRAM ls "$@"\n')],
  ["a shell script with its name", script('#!/bin/sh\n# Lists files.\nbusybox ls "$@"\n')],
])("a utility runs in the image if it is %s", async (_, install) => {
  expect(await probeUtility(machineWith(install))).toBeUndefined();
});

test.skipIf(isUnavailable)(
  "a utility's /proc/self/exe has its own name, as Ubuntu requires",
  () => {
    const root = join(dir, "root");
    mkdirSync(root);
    writeUserland(root, machineWith(hardLink));
    const [ls, env] = ["ls", "env"].map((name) => join(root, "usr/bin", name));
    expect(Bun.spawnSync([ls!, "-l", "/proc/self/exe"]).stdout.toString()).toEndWith(`${ls}\n`);
    expect(statSync(ls!).ino).toBe(statSync(env!).ino);
  },
);

test.skipIf(isUnavailable)("doctor reports a utility that fails in the image", async () => {
  const broken = machineWith(script("#!/bin/sh\n. /etc/left-behind\n"));
  expect(await probeUtility(broken)).toContain("/etc/left-behind");
  expect(await probeUtility()).toBeUndefined();
});
