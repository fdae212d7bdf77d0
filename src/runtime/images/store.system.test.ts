import { afterAll, describe, expect, test } from "bun:test";
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { getXattr } from "../../platform/ffi.ts";
import { detachMount, mountOverlay } from "../../platform/linux/mount.ts";
import { lacks } from "../../testing/needs.ts";
import {
  configOf,
  dockerArchive,
  type Entry,
  type OciParts,
  ociArchive,
  ociParts,
  tarOf,
} from "../testing/archives.ts";
import { addTars } from "../testing/layers.ts";
import { extentSource, importArchive } from "./archive.ts";
import { resolveInside, unpackLayer } from "./layer.ts";
import { architecture } from "./oci.ts";
import { type ImageRecord, ImageStore } from "./store.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-store-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
let n = 0;
const fresh = () => {
  const path = join(dir, `d${n++}`);
  mkdirSync(path);
  return path;
};
const unpack = async (entries: Entry[], into = fresh()) => {
  const size = await unpackLayer(Readable.from([await tarOf(entries)]), into);
  return { into, size };
};

describe.skipIf(lacks("root"))("layers", () => {
  test("files keep their mode, owner and time, and links their targets", async () => {
    const mtime = new Date(1_600_000_000_000);
    const { into, size } = await unpack([
      { name: "bin/", mode: 0o711, mtime },
      { name: "bin/su", mode: 0o4755, uid: 1, gid: 2, mtime, content: "binary" },
      { name: "bin/sh", type: "symlink", linkname: "/bin/su", content: "" },
      { name: "bin/again", type: "link", linkname: "bin/su", content: "" },
    ]);
    const su = lstatSync(join(into, "bin/su"));
    expect([su.mode & 0o7777, su.uid, su.gid, su.mtimeMs, su.nlink]).toEqual([
      0o4755,
      1,
      2,
      mtime.getTime(),
      2,
    ]);
    expect(lstatSync(join(into, "bin")).mode & 0o777).toBe(0o711);
    expect(lstatSync(join(into, "bin")).mtimeMs).toBe(mtime.getTime());
    expect(size).toBe(6);
  });

  test("whiteouts and opaque directories hide what is below them in an overlay", async () => {
    const lower = (
      await unpack([
        { name: "a/one", content: "1" },
        { name: "a/two", content: "2" },
        { name: "b/three", content: "3" },
      ])
    ).into;
    const upper = (
      await unpack([
        { name: "a/.wh.one", content: "" },
        { name: "b/" },
        { name: "b/.wh..wh..opq", content: "" },
        { name: "b/new", content: "4" },
      ])
    ).into;
    expect(getXattr(join(upper, "b"), "trusted.overlay.opaque")?.toString()).toBe("y");
    const [target, top, work] = [fresh(), fresh(), fresh()];
    mountOverlay(target, [upper, lower], top, work);
    try {
      expect(readdirSync(join(target, "a"))).toEqual(["two"]);
      expect(readdirSync(join(target, "b"))).toEqual(["new"]);
    } finally {
      detachMount(target);
    }
  });

  test("a later entry replaces an earlier one of another kind", async () => {
    const { into } = await unpack([
      { name: "x/in", content: "1" },
      { name: "x", type: "symlink", linkname: "y", content: "" },
      { name: "y/", mode: 0o755 },
      { name: "x/through", content: "2" },
    ]);
    expect(lstatSync(join(into, "x")).isSymbolicLink()).toBe(true);
    expect(readFileSync(join(into, "y/through"), "utf8")).toBe("2");
  });

  test("nothing is written outside the root, by dots, by links or by both", async () => {
    const outside = fresh();
    const attempts: Entry[][] = [
      [{ name: "../escape", content: "x" }],
      [{ name: "a/../../escape", content: "x" }],
    ];
    for (const attempt of attempts)
      await expect(unpack(attempt)).rejects.toThrow("leaves the root file system");
    const { into } = await unpack([
      { name: "abs", type: "symlink", linkname: outside, content: "" },
      { name: "abs/escape", content: "x" },
      { name: "rel", type: "symlink", linkname: "../../../../../../tmp", content: "" },
      { name: "rel/kubun-escape", content: "x" },
    ]);
    expect(readdirSync(outside)).toEqual([]);
    expect(existsSync("/tmp/kubun-escape")).toBe(false);
    expect(readFileSync(join(into, outside, "escape"), "utf8")).toBe("x");
    expect(readFileSync(join(into, "tmp/kubun-escape"), "utf8")).toBe("x");
  });

  test("a hard link to a file outside the layer is refused", async () => {
    await expect(
      unpack([{ name: "l", type: "link", linkname: "/etc/passwd", content: "" }]),
    ).rejects.toThrow("ENOENT");
  });
});

test("a symbolic link loop is rejected", () => {
  const at = fresh();
  symlinkSync("b", join(at, "a"));
  symlinkSync("a", join(at, "b"));
  expect(() => resolveInside(at, "a/x")).toThrow("too many symbolic links");
});

describe.skipIf(lacks("root"))("the store", () => {
  const layers = async () => [
    await tarOf([{ name: "etc/one", content: "1" }]),
    await tarOf([{ name: "etc/two", content: "22" }]),
  ];

  test.each(["docker", "docker gzipped", "oci gzipped"])("imports an archive: %s", async (kind) => {
    const at = fresh();
    const store = new ImageStore(at);
    const file = join(dir, `archive-${n++}`);
    const plain = kind.startsWith("oci")
      ? await ociArchive("x.test/a:1", await layers(), { User: "5" })
      : await dockerArchive("x.test/a:1", await layers(), { User: "5" });
    writeFileSync(file, kind === "docker gzipped" ? gzipSync(plain) : plain);
    const [image] = await importArchive(store, file);
    expect(image?.tags).toEqual(["x.test/a:1"]);
    expect(store.config(image!).config?.User).toBe("5");
    const [top, bottom] = store.lowerDirs(image!);
    expect(
      readFileSync(join(bottom!, "etc/one"), "utf8") + readFileSync(join(top!, "etc/two"), "utf8"),
    ).toBe("122");
    const again = new ImageStore(at);
    expect(again.find("x.test/a:1")?.id).toBe(image!.id);
    expect(again.find(image!.id.slice(7, 19))?.id).toBe(image!.id);
    expect(readdirSync(join(at, "tmp"))).toEqual([]);
  });

  test("an archive may have its images' names in either of its lists", async () => {
    const [one] = await layers();
    const parts = ociParts([one!], { User: "5" });
    const blob = (bytes: Buffer) => `blobs/sha256/${digestOf(bytes).slice(7)}`;
    const index = (annotations: object) =>
      JSON.stringify({
        schemaVersion: 2,
        manifests: [{ digest: digestOf(parts.manifest), size: parts.manifest.length, annotations }],
      });
    const docker = JSON.stringify([
      {
        Config: blob(parts.config),
        RepoTags: ["x.test/docker:1"],
        Layers: [blob(parts.layers[0]!)],
      },
    ]);
    const blobs = [parts.config, parts.manifest, ...parts.layers].map((bytes) => ({
      name: blob(bytes),
      content: bytes,
    }));
    const imported = async (annotations: object, more: Entry[], names: string[] = []) => {
      const file = join(dir, `archive-${n++}`);
      writeFileSync(
        file,
        await tarOf([...blobs, { name: "./index.json", content: index(annotations) }, ...more]),
      );
      return (await importArchive(new ImageStore(fresh()), file, names))[0]?.tags;
    };
    const list = { name: "manifest.json", content: docker };
    const bare = { "org.opencontainers.image.ref.name": "1" };
    expect(await imported(bare, [list])).toEqual(["x.test/docker:1"]);
    expect(await imported({ "io.containerd.image.name": "x.test/oci:1" }, [list])).toEqual([
      "x.test/oci:1",
    ]);
    expect(await imported({ "org.opencontainers.image.ref.name": "x.test/podman:1" }, [])).toEqual([
      "x.test/podman:1",
    ]);
    expect(await imported(bare, [], ["own:1"])).toEqual(["docker.io/library/own:1"]);
    await expect(imported(bare, [])).rejects.toThrow("name it with -t");
  });

  test("of several platforms, in an index or side by side under one name, the best one that the archive has is imported", async () => {
    const [plain, tuned] = (await layers()).map((layer) => ociParts([layer])) as [
      OciParts,
      OciParts,
    ];
    const entry = (bytes: Buffer, variant?: string) => ({
      digest: digestOf(bytes),
      size: bytes.length,
      platform: { os: "linux", architecture, variant },
      annotations: { "io.containerd.image.name": "x.test/a:1" },
    });
    const manifests = [
      entry(Buffer.from("absent")),
      entry(tuned.manifest, "v4"),
      entry(plain.manifest),
      entry(tuned.manifest, "v9"),
    ];
    const index = Buffer.from(JSON.stringify({ manifests }));
    const blobs = [
      index,
      ...[plain, tuned].flatMap((parts) => [parts.config, parts.manifest, ...parts.layers]),
    ];
    for (const top of [[entry(index)], manifests.slice(1)]) {
      const file = join(dir, `archive-${n++}`);
      const files = blobs.map((content) => ({
        name: `blobs/sha256/${digestOf(content).slice(7)}`,
        content,
      }));
      writeFileSync(
        file,
        await tarOf([
          ...files,
          { name: "index.json", content: JSON.stringify({ manifests: top }) },
        ]),
      );
      expect((await importArchive(new ImageStore(fresh()), file)).map(({ id }) => id)).toEqual([
        digestOf(plain.config),
      ]);
    }
  });

  test("a name moves to the newer image; layers go with the last image that uses them", async () => {
    const at = fresh();
    const store = new ImageStore(at);
    const [one, two] = await layers();
    const put = async (tars: Buffer[], name: string) => {
      for (const tar of tars) await addTars(store, [tar]);
      return store.add({
        config: {
          architecture: "amd64",
          os: "linux",
          rootfs: { type: "layers", diff_ids: tars.map((t) => digestOf(t)) },
        },
        names: [name],
      });
    };
    const older = await put([one!], "a:1");
    const newer = await put([one!, two!], "a:1");
    expect(store.find("a:1")?.id).toBe(newer.id);
    expect(store.find(older.id)?.tags).toEqual([]);
    expect(await store.remove("a:1")).toBe(true);
    expect(readdirSync(join(at, "layers"))).toEqual([digestOf(one!).slice(7)]);
    await store.remove(older.id, new Set([digestOf(one!)]));
    expect(readdirSync(join(at, "layers")).length).toBe(1);
    expect(await store.remove("a:1")).toBe(false);
  });

  test("an image that is added while another is removed keeps its layers and its config", async () => {
    const at = fresh();
    const store = new ImageStore(at);
    const tars = [...(await layers()), await tarOf([{ name: "etc/three", content: "3" }])];
    const [one, two, three] = tars as [Buffer, Buffer, Buffer];
    let held: Disposable;
    {
      using _hold = store.lease([digestOf(three)]);
      held = store.lease([digestOf(three)]);
      for (const tar of tars) await addTars(store, [tar]);
    }
    await store.add({ config: configOf([one, two]), names: ["a:1"] });
    const removal = store.remove("a:1");
    const image = await store.add({ config: configOf([three]), names: ["b:1"] });
    held[Symbol.dispose]();
    await removal;
    expect(readdirSync(join(at, "layers"))).toEqual([digestOf(three).slice(7)]);
    expect(new ImageStore(at).config(image).rootfs.diff_ids).toEqual([digestOf(three)]);
  });

  test("a layer is shared, but its implicit directories match each image's lower layers", async () => {
    const store = new ImageStore(fresh());
    const shared = await tarOf([{ name: "tmp/x", content: "1" }]);
    const whole = await tarOf([
      { name: "opt/", mode: 0o755 },
      { name: "opt/y", content: "2" },
    ]);
    const images: ImageRecord[] = [];
    for (const mode of [0o1777, 0o700]) {
      const layers = [await tarOf([{ name: "tmp/", mode }]), shared, whole];
      const file = join(dir, `archive-${n++}`);
      writeFileSync(file, await dockerArchive(`x.test/a:${mode}`, layers));
      images.push(...(await importArchive(store, file)));
    }
    const modes = images.map(
      (image) => lstatSync(join(store.lowerDirs(image)[1]!, "tmp")).mode & 0o7777,
    );
    expect(modes).toEqual([0o1777, 0o700]);
    expect(images[0]!.layers[2]).toBe(images[1]!.layers[2]!);
  });

  test("an image may have the same layer twice", async () => {
    const store = new ImageStore(fresh());
    const [one, two] = await layers();
    const file = join(dir, `archive-${n++}`);
    writeFileSync(file, await dockerArchive("x.test/a:1", [one!, two!, one!]));
    const [image] = await importArchive(store, file);
    const [target, top, work] = [fresh(), fresh(), fresh()];
    mountOverlay(target, store.lowerDirs(image!), top, work);
    try {
      expect(readdirSync(join(target, "etc")).sort()).toEqual(["one", "two"]);
    } finally {
      detachMount(target);
    }
  });

  test("images of earlier versions keep their layers; the same image unpacked now gets its own", async () => {
    const at = fresh();
    const tars = [
      await tarOf([{ name: "tmp/", mode: 0o1777 }]),
      await tarOf([{ name: "tmp/x", content: "1" }]),
    ];
    const store = new ImageStore(at);
    for (const tar of tars) await addTars(store, [tar]);
    const older = await store.add({ config: configOf(tars), names: ["a:1"] });
    // Earlier versions ignored the lower layers and wrote no "fits" file.
    for (const layer of older.layers) rmSync(join(at, "layers", layer.slice(7), "fits"));

    const opened = new ImageStore(at);
    expect(opened.lowerDirs(opened.find("a:1")!)).toEqual(store.lowerDirs(older));
    const file = join(dir, `archive-${n++}`);
    writeFileSync(file, await dockerArchive("a:2", tars));
    const [newer] = await importArchive(opened, file);
    const mode = (lower: string[]) => lstatSync(join(lower[0]!, "tmp")).mode & 0o7777;
    expect([mode(opened.lowerDirs(newer!)), mode(store.lowerDirs(older))]).toEqual([0o1777, 0o755]);
  });

  test("an image that was not synced before a power loss is pulled again", async () => {
    const at = fresh();
    const tars = await layers();
    const file = join(dir, `archive-${n++}`);
    writeFileSync(file, await dockerArchive("a:1", tars));
    const store = new ImageStore(at);
    using lease = store.lease();
    const sources = tars.map((tar, i) => {
      writeFileSync(`${file}.${i}`, tar);
      return extentSource({ file: `${file}.${i}`, start: 0, size: tar.length }, () => {});
    });
    // Only a kubelet's pull returns before its layers are synced.
    const config = configOf(tars);
    const names = await store.addLayers(config.rootfs.diff_ids, sources, lease, false);
    const image = await store.add({ config, names: ["a:1"], layers: names, pulledByKubelet: true });
    const marks = () =>
      image.layers
        .map((layer) => join(at, "layers", layer.slice(7), "unsynced"))
        .filter((mark) => existsSync(mark));
    expect(marks().length).toBe(2);
    // A restarted runtime finds the files that the previous one wrote.
    expect(new ImageStore(at).find("a:1")?.id).toBe(image.id);

    // The upper layer has a marker from another boot, and a file that a power cut has damaged.
    writeFileSync(marks()[1]!, "");
    writeFileSync(join(store.lowerDirs(image)[0]!, "etc/two"), "");
    const booted = new ImageStore(at);
    expect([booted.list(), booted.missingLayerIndexes(image.layers)]).toEqual([[], [1]]);
    await importArchive(booted, file);
    expect(readFileSync(join(booted.lowerDirs(booted.find("a:1")!)[0]!, "etc/two"), "utf8")).toBe(
      "22",
    );
    await booted.waitForSync();
    expect(marks()).toEqual([]);
  });

  test("an archive that is damaged in its last image gives none, and leaves nothing behind", async () => {
    const at = fresh();
    const store = new ImageStore(at);
    const [one, two] = await layers();
    const file = join(dir, `archive-${n++}`);
    const config = (tars: Buffer[]) => JSON.stringify(configOf(tars));
    const entries = [
      { Config: "1.json", RepoTags: ["a:1"], Layers: ["1.tar"] },
      { Config: "2.json", RepoTags: ["a:2"], Layers: ["2.tar"] },
    ];
    const tar = await tarOf([
      { name: "1.json", content: config([one!]) },
      { name: "1.tar", content: one },
      { name: "2.json", content: config([two!]) },
      { name: "2.tar", content: two!.subarray(0, 1100) },
      { name: "manifest.json", content: JSON.stringify(entries) },
    ]);
    const attempts: [Buffer, string][] = [
      [tar, "the archive ends in the middle of an entry"],
      [tar.subarray(0, 3000), "the archive ends in the middle of a file"],
      [gzipSync(tar).subarray(0, 300), "unexpected end of file"],
      [Buffer.from("\xfd7zXZ\0...", "latin1"), "xz compression is not supported"],
      [Buffer.from("hello"), "not a tar archive"],
      [Buffer.alloc(0), "it is neither an OCI layout nor a docker archive"],
    ];
    writeFileSync(file, tar);
    await expect(importArchive(store, file, ["b:1"])).rejects.toThrow(
      "-t needs an archive with one image, but this one has 2",
    );
    for (const [content, words] of attempts) {
      writeFileSync(file, content);
      await expect(importArchive(store, file)).rejects.toThrow(
        `${file} can't be imported: ${words}`,
      );
    }
    const left = ["layers", "tmp", "pool/layers", "pool/tmp"].map((sub) => join(at, sub));
    expect([...store.list(), ...left.flatMap((path) => readdirSync(path))]).toEqual([]);
  });

  test("a damaged layer leaves nothing behind", async () => {
    const at = fresh();
    const store = new ImageStore(at);
    const [tar] = await layers();
    await expect(addTars(store, [tar!], [`sha256:${"0".repeat(64)}`])).rejects.toThrow(
      "its digest is sha256:",
    );
    await expect(
      addTars(store, [gzipSync(tar!).subarray(0, 40)], [digestOf(tar!)]),
    ).rejects.toThrow();
    expect(["layers", "tmp", "pool/tmp"].flatMap((sub) => readdirSync(join(at, sub)))).toEqual([]);
  });

  test("a file that is not an archive is rejected", async () => {
    const store = new ImageStore(fresh());
    const file = join(dir, "odd.tar");
    writeFileSync(file, await tarOf([{ name: "readme", content: "hello" }]));
    await expect(importArchive(store, file)).rejects.toThrow(
      "neither an OCI layout nor a docker archive",
    );
    await expect(importArchive(store, join(dir, "none"))).rejects.toThrow("no such file");
  });
});
