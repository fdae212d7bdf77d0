import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacks } from "../testing/needs.ts";
import { bindMount, detachAllUnder } from "./linux/mount.ts";
import { tempDirectories } from "./linux/testing.ts";
import { removeTree } from "./remove-tree.ts";

const makeDir = tempDirectories("remove-tree-");

test("a directory is deleted recursively, whatever the file names", async () => {
  const top = makeDir("names", "tree/a/b/c", "tree/-rf", "tree/ü ß\n");
  for (let i = 0; i < 200; i++) writeFileSync(join(top, "tree/a", `f${i}`), "");
  writeFileSync(
    Buffer.concat([Buffer.from(`${top}/tree/`), Buffer.from([0x63, 0xe9])]),
    "no UTF-8",
  );
  await removeTree(join(top, "tree"));
  await removeTree(join(top, "tree"));
  await removeTree(join(top, "missing/too"));
  expect(readdirSync(top)).toEqual([]);
});

test("a link is deleted and not followed", async () => {
  const top = makeDir("links", "tree/sub", "user");
  writeFileSync(join(top, "user/file"), "theirs");
  symlinkSync(join(top, "user"), join(top, "tree/sub/link"));
  symlinkSync("tree", join(top, "outer"));
  await removeTree(join(top, "outer"));
  expect(existsSync(join(top, "tree/sub"))).toBe(true);
  await removeTree(join(top, "tree"));
  expect(readFileSync(join(top, "user/file"), "utf8")).toBe("theirs");
  expect(readdirSync(top)).toEqual(["user"]);
});

test.skipIf(lacks("root"))(
  "mounts are kept and reported, including a bind mount of the same disk, and the rest is deleted",
  async () => {
    const top = makeDir("mounts", "tree/deep/folder", "tree/other", "user/sub");
    writeFileSync(join(top, "user/sub/file"), "theirs");
    writeFileSync(join(top, "tree/deep/one"), "");
    bindMount(join(top, "user"), join(top, "tree/deep/folder"));
    bindMount(join(top, "user/sub/file"), join(top, "tree/deep/one"));
    await expect(removeTree(join(top, "tree"))).rejects.toThrow(
      `can't delete ${top}/tree/deep/one: it contains a mount point, which is not deleted: unmount it first`,
    );
    await expect(removeTree(join(top, "tree/deep/folder"))).rejects.toMatchObject({
      code: "EBUSY",
    });
    expect(readdirSync(join(top, "tree"))).toEqual(["deep"]);
    expect(readFileSync(join(top, "user/sub/file"), "utf8")).toBe("theirs");
    detachAllUnder(join(top, "tree"));
    await removeTree(join(top, "tree"));
    expect(readdirSync(top)).toEqual(["user"]);
    expect(readFileSync(join(top, "user/sub/file"), "utf8")).toBe("theirs");
  },
);
