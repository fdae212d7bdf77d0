// What COPY, ADD and WORKDIR do to an image that has files already.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  chmodSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { lacks } from "../../testing/needs.ts";
import { importArchive } from "../images/archive.ts";
import { bytesOf } from "../images/bytes.ts";
import { MergedLayers } from "../images/merged-layers.ts";
import { type ImageRecord, ImageStore } from "../images/store.ts";
import { configOf } from "../testing/archives.ts";
import { addTars } from "../testing/layers.ts";
import { type RandomEntry, rawTar } from "../testing/random-layers.ts";
import { filesOfDirs, filesOfTars } from "./base-files.ts";
import { type BaseImage, buildImage } from "./build.ts";

const file = (name: string, content = name): RandomEntry => ({
  name,
  type: "file",
  content: Buffer.from(content),
});
const directory = (name: string, mode = 0o755, uid = 0): RandomEntry => ({
  name,
  type: "directory",
  mode,
  uid,
  gid: uid,
});
const copiedLayers = [
  [
    directory("usr"),
    directory("usr/bin", 0o711),
    file("usr/bin/sh"),
    { name: "bin", type: "symlink", linkname: "usr/bin" },
    file("gone/x"),
  ],
  [directory("tmp", 0o1777), directory("home/app", 0o700, 1000), file(".wh.gone")],
  [
    file("etc/passwd", "root:x:0:0::/:\napp:x:1000:1001::/:\n"),
    file("etc/group", "root:x:0:\napp:x:1001:\nstaff:x:50:\n"),
    file("etc/motd"),
    { name: "etc/link", type: "symlink", linkname: "/etc/motd" },
  ],
] as RandomEntry[][];

describe.skipIf(lacks("root"))("an image with files", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-copy-"));
  const context = join(dir, "context");
  const store = new ImageStore(join(dir, "store"));
  let base: ImageRecord;
  let n = 0;

  beforeAll(async () => {
    for (const [name, content] of Object.entries({
      "hello.sh": "hello",
      ".hidden": "h",
      "sub/one.txt": "1",
      "sub/deep/two.txt": "2",
      "sub/keep/three.log": "3",
      "sub/keep/four.log": "4",
      "rootfs/tmp/x": "x",
      "rootfs/bin/tool": "t",
      "with-sh/sh/x": "x",
      "a b": "space",
      ".dockerignore": "# not these\nsub/keep\n!sub/keep/three.log\n**/*.tmp\n",
      "sub/a.tmp": "no",
    })) {
      mkdirSync(join(context, name, ".."), { recursive: true });
      writeFileSync(join(context, name), content);
    }
    chmodSync(join(context, "sub/deep"), 0o700);
    symlinkSync("hello.sh", join(context, "link"));
    symlinkSync("/sub/one.txt", join(context, "sub/inner"));
    linkSync(join(context, "sub/one.txt"), join(context, "sub/same.txt"));
    const archive = rawTar([
      { ...file("in/it"), uid: 5, gid: 6 },
      { name: "in/again", type: "link", linkname: "in/it" },
      directory("in", 0o750, 7),
    ]);
    writeFileSync(join(context, "archive"), gzipSync(archive));
    const tars = copiedLayers.map(rawTar);
    const layers = await addTars(store, tars);
    base = await store.add({ config: configOf(tars), names: ["base:1"], layers });
  });
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  /**
   * Files of an image that is built on the base; `path` gives what is there as "type mode uid:gid".
   */
  async function built(lines: string, files?: BaseImage["files"]) {
    const dockerfile = join(dir, `Dockerfile${n++}`);
    writeFileSync(dockerfile, `FROM base:1\n${lines}\n`);
    const from = async () => ({
      config: store.config(base),
      files: files ?? filesOfDirs(store.lowerDirs(base)),
    });
    const options = { dir: context, name: "t:1", file: dockerfile, base: from };
    const [image] = await buildImage(options, ({ archive }) => importArchive(store, archive));
    const merged = new MergedLayers(store.lowerDirs(image!));
    const at = (path: string) => {
      const found = merged.find(path);
      if (found === undefined) return "nothing";
      const kind = found.stats.isDirectory()
        ? "folder"
        : found.stats.isSymbolicLink()
          ? "link"
          : "file";
      return `${kind} ${(Number(found.stats.mode) & 0o7777).toString(8)} ${found.stats.uid}:${found.stats.gid}`;
    };
    return {
      at,
      layers: image!.layers.length - base.layers.length,
      find: (path: string) => merged.find(path),
    };
  }

  test.each<[string, Record<string, string>]>([
    [
      "COPY hello.sh /bin",
      {
        "/bin": "link 777 0:0",
        "/usr/bin": "folder 711 0:0",
        "/usr/bin/hello.sh": "file 644 0:0",
        "/usr/bin/sh": "file 644 0:0",
      },
    ],
    ["COPY hello.sh /bin/", { "/usr/bin/hello.sh": "file 644 0:0", "/usr/bin/sh": "file 644 0:0" }],
    ["COPY hello.sh /bin/sh", { "/bin": "link 777 0:0", "/usr/bin/sh": "file 644 0:0" }],
    ["COPY hello.sh /tmp/x", { "/tmp": "folder 1777 0:0", "/tmp/x": "file 644 0:0" }],
    ["COPY rootfs/tmp /tmp", { "/tmp": "folder 1777 0:0", "/tmp/x": "file 644 0:0" }],
    ["COPY rootfs/tmp /new/place", { "/new": "folder 755 0:0", "/new/place/x": "file 644 0:0" }],
    ["COPY hello.sh /new/", { "/new": "folder 755 0:0", "/new/hello.sh": "file 644 0:0" }],
    ["COPY hello.sh /new", { "/new": "file 644 0:0" }],
    ["COPY hello.sh /etc/motd", { "/etc/motd": "file 644 0:0", "/etc/passwd": "file 644 0:0" }],
    ["COPY hello.sh /etc/link", { "/etc/link": "link 777 0:0", "/etc/motd": "file 644 0:0" }],
    ["COPY link /l", { "/l": "file 644 0:0" }],
    ["COPY link /tmp", { "/tmp/link": "file 644 0:0" }],
    [
      "COPY hello.* nothing* .hidden /tmp",
      { "/tmp/hello.sh": "file 644 0:0", "/tmp/.hidden": "file 644 0:0" },
    ],
    [
      "COPY * /all/",
      {
        "/all/.hidden": "file 644 0:0",
        "/all/one.txt": "file 644 0:0",
        "/all/deep": "folder 700 0:0",
      },
    ],
    ['COPY ["a b", "/tmp/"]', { "/tmp/a b": "file 644 0:0" }],
    [
      "COPY sub /s",
      {
        "/s/inner": "link 777 0:0",
        "/s/deep/two.txt": "file 644 0:0",
        "/s/a.tmp": "nothing",
        "/s/keep/three.log": "file 644 0:0",
        "/s/keep/four.log": "nothing",
      },
    ],
    ["COPY --exclude=deep sub /s", { "/s/one.txt": "file 644 0:0", "/s/deep": "nothing" }],
    [
      "COPY --exclude=*.txt sub/ /s/",
      { "/s/one.txt": "nothing", "/s/deep/two.txt": "file 644 0:0" },
    ],
    [
      "COPY --exclude=*.sh --exclude=.hid* . /s/",
      { "/s/hello.sh": "nothing", "/s/.hidden": "nothing", "/s/a b": "file 644 0:0" },
    ],
    [
      "COPY --exclude=* --exclude=!*.t* sub /s",
      { "/s/one.txt": "file 644 0:0", "/s/deep": "nothing", "/s/a.tmp": "nothing" },
    ],
    [
      "COPY --chown=app --chmod=0750 sub /s",
      {
        "/s": "folder 755 1000:1001",
        "/s/deep": "folder 750 1000:1001",
        "/s/one.txt": "file 750 1000:1001",
      },
    ],
    [
      "COPY --chown=app:staff hello.sh /tmp/",
      { "/tmp": "folder 1777 0:0", "/tmp/hello.sh": "file 644 1000:50" },
    ],
    [
      "COPY --chown=7 hello.sh /home/app",
      { "/home/app": "folder 700 1000:1000", "/home/app/hello.sh": "file 644 7:7" },
    ],
    [
      "WORKDIR /tmp\nCOPY hello.sh .",
      { "/tmp": "folder 1777 0:0", "/tmp/hello.sh": "file 644 0:0" },
    ],
    [
      "USER app\nWORKDIR /srv/app",
      { "/srv": "folder 755 1000:1001", "/srv/app": "folder 755 1000:1001" },
    ],
    ["WORKDIR /bin/x", { "/usr/bin/x": "folder 755 0:0", "/usr/bin": "folder 711 0:0" }],
    // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the syntax under test
    ["ENV D=/tmp\nCOPY ${F:-hello}.sh $D/x", { "/tmp/x": "file 644 0:0" }],
    ["COPY hello.sh /gone", { "/gone": "file 644 0:0" }],
    [
      "ADD archive /tmp",
      {
        "/tmp": "folder 1777 0:0",
        "/tmp/in": "folder 750 7:7",
        "/tmp/in/it": "file 644 5:6",
        "/tmp/in/again": "file 644 5:6",
      },
    ],
    [
      "COPY --chown=9 rootfs/tmp /new/tmp/\nCOPY rootfs /new",
      { "/new": "folder 755 9:9", "/new/tmp": "folder 755 0:0" },
    ],
    ["COPY hello.sh .hidden /new", { "/new": "file 644 0:0" }],
    ["COPY archive /a", { "/a": "file 644 0:0" }],
  ])("%j", async (lines, expected) => {
    const { at } = await built(lines);
    expect(Object.fromEntries(Object.keys(expected).map((path) => [path, at(path)]))).toEqual(
      expected,
    );
    expect([at("/etc/passwd"), at("/usr/bin/sh")]).toEqual(["file 644 0:0", "file 644 0:0"]);
  });

  test.each([
    ["COPY with-sh /bin", 'line 2: cannot copy to non-directory: "/usr/bin/sh"'],
    ["COPY rootfs /", 'line 2: cannot copy to non-directory: "/bin"'],
    ["COPY rootfs/tmp /etc/motd", 'line 2: mkdir "/etc/motd": not a directory'],
    ["COPY hello.sh /etc/motd/", 'line 2: mkdir "/etc/motd": not a directory'],
    ["COPY sub/one.txt sub/deep /etc/motd", 'line 2: mkdir "/etc/motd": not a directory'],
    ["WORKDIR /etc/motd/x", 'line 2: mkdir "/etc/motd": not a directory'],
    ["COPY --chown=nobody hello.sh /", 'line 2: the image\'s /etc/passwd has no user "nobody"'],
    // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the syntax under test
    ["COPY hello.sh /${D#x}", "line 2: unsupported modifier (#) in substitution of D"],
    [
      "COPY --exclude=*.sh hel* .hid* /s/",
      'line 2: --exclude is supported for the content of directories, but it matches the source "hello.sh"',
    ],
    ["ADD --chown=9 archive /a", "line 2: ADD --chown of an archive is not supported"],
    ["COPY --parents sub /", "line 2: COPY --parents is not supported"],
    ["COPY sub/a.tmp /", 'line 2: COPY failed: "sub/a.tmp": not found'],
  ])("%s is refused", async (line, words) => {
    await expect(built(line)).rejects.toThrow(words);
  });

  test("is seen in the same way through its layers' tars", async () => {
    const tars = copiedLayers.map((entries, i) => {
      const path = join(dir, `${i}.tar.gz`);
      writeFileSync(path, gzipSync(rawTar(entries)));
      return path;
    });
    const [ours, theirs] = [filesOfDirs(store.lowerDirs(base)), await filesOfTars(tars)];
    for (const path of [
      "/bin",
      "/usr/bin",
      "/usr/bin/sh",
      "/tmp",
      "/home/app",
      "/gone",
      "/gone/x",
      "/etc",
      "/etc/link",
      "/no",
    ]) {
      const [one, other] = [ours.find(path), theirs.find(path)].map(
        (f) => f && [f.type, f.type === "symlink" || f.mode, f.uid, f.gid, f.linkname],
      );
      expect([path, one]).toEqual([path, other]);
    }
    expect(theirs.read("/etc/passwd")).toEqual(ours.read("/etc/passwd"));
    expect((await built("COPY --chown=app hello.sh /bin", theirs)).at("/usr/bin/hello.sh")).toBe(
      "file 644 1000:1001",
    );
  });

  test("gets no layer where nothing changes, and one copy of a file with two names", async () => {
    expect((await built("WORKDIR /tmp")).layers).toBe(0);
    const { find } = await built("COPY sub /s");
    expect(find("/s/same.txt")?.stats.ino).toBe(find("/s/one.txt")!.stats.ino);
  });

  test("can have names that are no UTF-8", async () => {
    const odd = join(context, "odd");
    mkdirSync(odd);
    writeFileSync(Buffer.concat([Buffer.from(`${odd}/`), bytesOf("\xff")]), "x");
    expect((await built("COPY odd /odd")).at("/odd/\xff")).toBe("file 644 0:0");
  });
});
