// What one node takes from another and from the cache.
// src/cluster/images/layer-sharing.system.test.ts generates longer histories.
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  existsSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { listXattrs, setXattr } from "../../platform/ffi.ts";
import { detachMount, mount } from "../../platform/linux/mount.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { repackLayer } from "../build/repack.ts";
import { dockerArchive, ociParts, tarOf } from "../testing/archives.ts";
import { rawTar } from "../testing/random-layers.ts";
import { MockRegistry } from "../testing/registry.ts";
import { importArchive } from "./archive.ts";
import { LayerCache, listCache, openCacheDir } from "./cache.ts";
import { unpackLayer } from "./layer.ts";
import { countEntries, linkTree } from "./link-tree.ts";
import { Puller } from "./registry.ts";
import { hostsOf } from "./registry-hosts.ts";
import { ImageStore } from "./store.ts";

describe.skipIf(lacks("root"))("shared layers", () => {
  let stack: DisposableStack;
  let dir: string;
  let registry: MockRegistry;

  beforeEach(() => {
    stack = new DisposableStack();
    dir = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-sharing-")), (made) =>
      rmSync(made, { recursive: true }),
    );
    registry = stack.use(new MockRegistry());
  });
  afterEach(() => stack.dispose());

  /** The stores of a cluster's two nodes. */
  function cluster(name: string, maxSize = 1 << 30): [ImageStore, ImageStore] {
    const roots = [1, 2].map((node) => join(dir, name, `node${node}`));
    const sharing = { stores: () => roots, cache: { dir: join(dir, "cache"), maxSize } };
    return [new ImageStore(roots[0]!, sharing), new ImageStore(roots[1]!, sharing)];
  }

  function mountTmpfs(path: string, options: string): string {
    mkdirSync(path);
    mount("tmpfs", path, "tmpfs", 0, options);
    return stack.adopt(path, detachMount);
  }

  const layerWith = (name: string, size = 1000): Promise<Buffer> =>
    tarOf([{ name, content: Buffer.alloc(size, name), mtime: new Date(0) }]);

  /**
   * Pushes an image whose layers have one file each. Returns its name and the digests of its
   * layers.
   */
  async function push(
    repository: string,
    files: readonly string[],
    size?: number,
  ): Promise<{ name: string; blobs: string[] }> {
    const parts = ociParts(await Promise.all(files.map((file) => layerWith(file, size))));
    const tag = files.join("-");
    registry.put(parts.config);
    registry.put(parts.manifest, tag);
    return {
      name: `${registry.host}/${repository}:${tag}`,
      blobs: parts.layers.map((layer) => registry.put(layer).digest),
    };
  }

  const downloadsOf = (blob: string): number =>
    registry.requests.filter(({ method, name }) => method === "GET" && name === blob).length;
  const cachedFiles = (): string[] =>
    listCache(join(dir, "cache"))
      .flatMap((entry) => readdirSync(join(entry.dir, "diff")))
      .sort();

  test("a pull reads the whole cache once, and leaves it within its limit", async () => {
    using shrink = spyOn(LayerCache.prototype, "shrink");
    const [store] = cluster("a", 3500);
    const { name } = await push("app", ["a", "b", "c", "d"]);
    await new Puller(store).pull(name);
    expect(shrink).toHaveBeenCalledTimes(1);
    expect(listCache(join(dir, "cache"))).toHaveLength(2);
  });

  test("concurrent pulls of different images, nodes and clusters download a layer once", async () => {
    const images = await Promise.all(["a", "b", "c"].map((name) => push(name, ["base", name])));
    const pullers = [...cluster("one"), ...cluster("two")].map((store) => new Puller(store));
    await Promise.all(pullers.flatMap((puller) => images.map(({ name }) => puller.pull(name))));
    expect(images.flatMap(({ blobs }) => blobs.map(downloadsOf))).toEqual([1, 1, 1, 1, 1, 1]);
  });

  test("a layer is unpacked while it downloads, and before the layer below it has arrived", async () => {
    const { name, blobs } = await push("app", ["lower", "upper"]);
    const [store] = cluster("one");
    const release = Promise.withResolvers<void>();
    registry.intercept = (request) => {
      if (request.name !== blobs[0]) return undefined;
      const blob = registry.content.get(request.name)!;
      async function* body() {
        yield blob.subarray(0, -4);
        await release.promise;
        yield blob.subarray(-4);
      }
      return new Response(Readable.from(body()) as unknown as BodyInit);
    };
    const pull = new Puller(store).pull(name);
    const tmp = join(store.root, "tmp");
    const upper = digestOf(await layerWith("upper"));
    await until(
      "both layers",
      () =>
        store.hasLayer(upper) &&
        readdirSync(tmp).some((work) => existsSync(join(tmp, work, "diff/lower"))),
    );
    expect(readdirSync(join(store.root, "layers"))).toEqual([upper.slice(7)]);
    release.resolve();
    expect((await pull).layers).toHaveLength(2);
  });

  test("a load reads no layer that another node has", async () => {
    const [first, second] = cluster("one");
    const archive = await dockerArchive("app:1", [await layerWith("payload")]);
    const file = join(dir, "app.tar");
    writeFileSync(file, archive);
    await importArchive(first, file);
    writeFileSync(
      file,
      archive.toString("latin1").replaceAll("payloadpayload", "damageddamaged"),
      "latin1",
    );
    await importArchive(second, file);
    const inodes = [first, second].map(
      (store) => statSync(join(store.lowerDirs(store.find("app:1")!)[0]!, "payload")).ino,
    );
    expect(inodes[1]).toBe(inodes[0]!);
    await expect(importArchive(cluster("two")[0], file)).rejects.toThrow("layer is corrupt");
  });

  test("the cache evicts the least recently used layer, and skips one beyond its limit", async () => {
    const [a, b, c] = await Promise.all(["a", "b", "c"].map((name) => push("app", [name])));
    const large = await push("app", ["large"], 5000);
    for (const [i, { name }] of [a!, b!, a!, c!, large].entries())
      await new Puller(cluster(`cluster${i}`, 4000)[0]).pull(name);
    expect(cachedFiles()).toEqual(["a", "c"]);
  });

  test.each(["from another boot", "deleted"])(
    "a cached layer is downloaded again if its unsynced marker is %s",
    async (state) => {
      const { name, blobs } = await push("app", ["a"]);
      const [first] = cluster("one");
      await new Puller(first).pull(name);
      await first.waitForSync();
      const entry = listCache(join(dir, "cache"))[0]!.dir;
      rmSync(join(entry, "synced"));
      if (state !== "deleted") writeFileSync(join(entry, "unsynced"), "another boot");
      await new Puller(cluster("two")[0]).pull(name);
      expect(downloadsOf(blobs[0]!)).toBe(2);
    },
  );

  test("a header from hosts.toml counts as credentials", async () => {
    const hosts = (domain: string) =>
      hostsOf(domain, []).map((host) => ({ ...host, headers: { authorization: "Bearer x" } }));
    await new Puller(cluster("one")[0], hosts).pull((await push("app", ["a"])).name);
    expect(cachedFiles()).toEqual([]);
  });

  test("a full disk leaves no partial layer, and empties the cache", async () => {
    mountTmpfs(join(dir, "small"), "size=1m");
    const store = cluster("small")[0];
    await new Puller(store).pull((await push("app", ["a"])).name);
    expect(cachedFiles()).toEqual(["a"]);
    await expect(
      new Puller(store).pull((await push("app", ["large"], 2 << 20)).name),
    ).rejects.toThrow("ENOSPC");
    expect([
      readdirSync(join(store.root, "layers")).length,
      readdirSync(join(store.root, "tmp")),
      cachedFiles(),
    ]).toEqual([1, [], []]);
  });

  test("a full cache fails no pull", async () => {
    mountTmpfs(join(dir, "cache"), "size=1m,mode=700");
    const store = cluster("one")[0];
    const image = await new Puller(store).pull((await push("app", ["large"], 2 << 20)).name);
    expect(readFileSync(join(store.lowerDirs(image)[0]!, "large"))).toHaveLength(2 << 20);
    expect([cachedFiles(), readdirSync(join(dir, "cache/tmp"))]).toEqual([[], []]);
  });

  test("links, and copies on another file system, keep all that a layer has", async () => {
    const xattrs = new Map([["user.note", Buffer.from("kept")]]);
    const tar = rawTar([
      { name: ".wh.removed", type: "file" },
      {
        name: "d\xff/",
        type: "directory",
        mode: 0o2750,
        uid: 7,
        gid: 8,
        mtime: 5_000_000_000n,
        xattrs,
      },
      { name: "d\xff/.wh..wh..opq", type: "file" },
      { name: "d\xff/a", type: "file", mode: 0o4755, uid: 9, content: Buffer.from("a"), xattrs },
      { name: "d\xff/b", type: "link", linkname: "d\xff/a" },
      { name: "d\xff/c", type: "symlink", linkname: "/nowhere", uid: 3 },
      { name: "d\xff/fifo", type: "fifo", mode: 0o640 },
    ]);
    const original = join(dir, "original");
    mkdirSync(original);
    await unpackLayer(Readable.from([tar]), original);
    for (const to of [
      join(dir, "linked"),
      join(mountTmpfs(join(dir, "other"), "size=1m"), "copied"),
    ]) {
      linkTree(original, to, countEntries(original));
      expect(await buffer(repackLayer(to))).toEqual(await buffer(repackLayer(original)));
    }
    expect(() => linkTree(original, join(dir, "short"), 7)).toThrow(
      "is incomplete: it has 6 of 7 files",
    );
  });

  test("a default ACL above a store or the cache reaches no layer", async () => {
    // user::rwx, group::---, other::---
    setXattr(
      dir,
      "system.posix_acl_default",
      Buffer.from("0200000001000700ffffffff04000000ffffffff20000000ffffffff", "hex"),
    );
    const parts = ociParts([await tarOf([{ name: "etc/" }])]);
    for (const blob of [parts.config, ...parts.layers]) registry.put(blob);
    registry.put(parts.manifest, "1");
    for (const [store] of [cluster("one"), cluster("two")]) {
      const image = await new Puller(store).pull(`${registry.host}/app:1`);
      expect(
        listXattrs(join(store.lowerDirs(image)[0]!, "etc")).filter((name) =>
          name.startsWith("system."),
        ),
      ).toEqual([]);
    }
  });

  test("root uses no cache that another user could read or change", () => {
    for (const name of ["users", "open", "readable"]) mkdirSync(join(dir, name), 0o755);
    chownSync(join(dir, "users"), 1000, 1000);
    chmodSync(join(dir, "open"), 0o777);
    symlinkSync("elsewhere", join(dir, "link"));
    lchownSync(join(dir, "link"), 1000, 1000);
    for (const name of ["users", "open", "link"])
      expect(() => openCacheDir(join(dir, name, "cache"))).toThrow(
        `users other than root can change ${join(dir, name)}`,
      );
    expect(() => openCacheDir(join(dir, "readable"))).toThrow(
      "must belong to this user and have the mode 0700",
    );
    expect(readdirSync(join(dir, "users"))).toEqual([]);
  });

  test("an image that is loaded by the digest of an index is found by it", async () => {
    const parts = ociParts([await layerWith("a")]);
    const platform = {
      os: "linux",
      architecture: JSON.parse(parts.config.toString()).architecture,
    };
    const index = Buffer.from(
      JSON.stringify({
        manifests: [{ digest: digestOf(parts.manifest), size: parts.manifest.length, platform }],
      }),
    );
    const blobs = [index, parts.manifest, parts.config, ...parts.layers].map((content) => ({
      name: `blobs/sha256/${digestOf(content).slice(7)}`,
      content,
    }));
    const byDigest = `x.test/app@${digestOf(index)}`;
    for (const [i, name] of [byDigest, "x.test/app:1"].entries()) {
      const manifests = [
        {
          digest: digestOf(index),
          size: index.length,
          annotations: { "io.containerd.image.name": name },
        },
      ];
      writeFileSync(
        join(dir, "app.tar"),
        await tarOf([...blobs, { name: "index.json", content: JSON.stringify({ manifests }) }]),
      );
      const [store] = cluster(`cluster${i}`);
      await importArchive(store, join(dir, "app.tar"));
      expect(
        [byDigest, `x.test/app@${digestOf(parts.manifest)}`].map((each) => store.find(each)?.id),
      ).toEqual(Array(2).fill(digestOf(parts.config)));
    }
  });
});
