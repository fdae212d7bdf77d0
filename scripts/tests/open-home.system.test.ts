import { expect, test } from "bun:test";
import {
  chmodSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun, run } from "../../src/platform/process.ts";
import { lacks } from "../../src/testing/needs.ts";

const script = join(import.meta.dirname, "open-home.sh");
const asOtherUser = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];

test.skipIf(lacks("root"))(
  "tests' users reach a checkout in a home that stays closed",
  async () => {
    using home = mkdtempDisposableSync(join(tmpdir(), "closed home-"));
    mkdirSync(join(home.path, ".my work"));
    writeFileSync(join(home.path, ".my work/file"), "text");
    symlinkSync(".my work", join(home.path, "link"));
    chmodSync(home.path, 0o750);
    const opened = ["unshare", "--mount", "sh", script, home.path];
    const read = [...asOtherUser, "cat", join(home.path, "link/file")];

    expect(await run([...opened, ...read])).toMatchObject({ stdout: "text", stderr: "" });
    await mustRun([
      ...opened,
      "cp",
      join(home.path, "link/file"),
      join(home.path, ".my work/copy"),
    ]);

    expect(readFileSync(join(home.path, ".my work/copy"), "utf8")).toBe("text");
    expect(statSync(home.path).mode & 0o777).toBe(0o750);
    expect((await run(read)).stderr).toContain("Permission denied");
  },
);
