// What one node takes from another and from the cache.
// src/cluster/images/layer-sharing.system.test.ts generates longer histories.
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  closeSync,
  existsSync,
  lchownSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { libc, listXattrs, ptr, setXattr } from "../../platform/ffi.ts";
import { detachMount, mount, mountOverlay } from "../../platform/linux/mount.ts";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { repackLayer } from "../build/repack.ts";
import { configOf, dockerArchive, ociParts, tarOf } from "../testing/archives.ts";
import { rawTar } from "../testing/random-layers.ts";
import { MockRegistry } from "../testing/registry.ts";
import { importArchive } from "./archive.ts";
import { LayerCache } from "./cache.ts";
import { openCacheDir } from "./cache-dir.ts";
import { unpackLayer } from "./layer.ts";
import { namesIn } from "./layer-pool.ts";
import { copyLayerTree, hasOutsideLinks, summarizeTree } from "./layer-tree.ts";
import { Puller } from "./registry.ts";
import { hostsOf } from "./registry-hosts.ts";
import { checkIntact } from "./relocate.ts";
import { ImageStore } from "./store.ts";

/** Stops a file system at once, and with this flag also drops what its journal has not written. */
const EXT4_IOC_SHUTDOWN = 0x8004587dn;
const NO_LOG_FLUSH = 2;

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
  function cluster(name: string, maxSize = 1 << 30, cache = "cache"): [ImageStore, ImageStore] {
    const roots = new Map(["node1", "node2"].map((node) => [node, join(dir, name, node)]));
    const open = (node: string): ImageStore => {
      const store = new ImageStore(roots.get(node)!, {
        node,
        stores: () => roots,
        cache: {
          dir: join(dir, cache),
          maxSize,
          tokenFile: join(dir, name, `${node}.token`),
        },
      });
      stack.defer(() => store.close());
      return store;
    };
    return [open("node1"), open("node2")];
  }

  /** The real path of a file of an image's top layer. */
  const fileOf = (store: ImageStore, image: string, file: string): string =>
    realpathSync(join(store.lowerDirs(store.find(image)!)[0]!, file));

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
  /** The files of all layers in a pool. */
  const filesIn = (pool: string): string[] =>
    namesIn(join(dir, pool, "layers"))
      .flatMap((id) => readdirSync(join(dir, pool, "layers", id, "diff")))
      .sort();
  /** The files of the layers that the cache keeps for later clusters. */
  function cachedFiles(): string[] {
    const cache = new LayerCache(join(dir, "cache"));
    return cache
      .entries()
      .flatMap(({ id }) => readdirSync(join(cache.dirOf(id), "diff")))
      .sort();
  }

  test("a pull reads the whole cache once, and leaves it within its limit", async () => {
    using shrink = spyOn(LayerCache.prototype, "shrink");
    const [store] = cluster("a", 3500);
    const { name } = await push("app", ["a", "b", "c", "d"]);
    await new Puller(store).pull(name);
    expect(shrink).toHaveBeenCalledTimes(1);
    expect(cachedFiles()).toHaveLength(2);
  });

  test("a new cluster pulls a cached image with one HEAD, and notices a moved tag", async () => {
    const { name } = await push("app", ["a", "b"]);
    async function requestsOf(clusterName: string, image = name, maxSize?: number) {
      const from = registry.requests.length;
      await new Puller(cluster(clusterName, maxSize)[0]).pull(image);
      return registry.requests.slice(from).map(({ method }) => method);
    }
    await requestsOf("first");
    expect(await requestsOf("second")).toEqual(["HEAD"]);
    expect(await requestsOf("without-cache", name, 0)).toContain("GET");
    expect(await requestsOf("other-repository", name.replace("/app", "/other"))).toContain("GET");

    const manifests = join(dir, "cache/manifests");
    for (const file of readdirSync(manifests)) writeFileSync(join(manifests, file), "{}");
    expect(await requestsOf("after-damage")).toEqual(["HEAD", "GET", "GET"]);
    expect(await requestsOf("after-repair")).toEqual(["HEAD"]);

    const moved = ociParts([await layerWith("c")]);
    for (const blob of [moved.config, ...moved.layers]) registry.put(blob);
    registry.put(moved.manifest, "a-b");
    const [store] = cluster("after-move");
    await new Puller(store).pull(name);
    expect(existsSync(fileOf(store, name, "c"))).toBe(true);

    new LayerCache(join(dir, "cache")).clear();
    expect(readdirSync(manifests)).toEqual([]);
  });

  test("a pull with credentials leaves no manifest in the cache", async () => {
    const [store] = cluster("one");
    await new Puller(store).pull((await push("public", ["a"])).name);
    const before = readdirSync(join(dir, "cache/manifests"));
    const credentials = {
      username: "user",
      password: "secret",
      auth: "",
      identityToken: "",
      registryToken: "",
    };
    await new Puller(store).pull((await push("private", ["b"])).name, credentials);
    expect(readdirSync(join(dir, "cache/manifests"))).toEqual(before);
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
    const tmp = join(dir, "cache/tmp");
    const upper = digestOf(await layerWith("upper"));
    await until(
      "both layers",
      () =>
        store.hasLayer(upper) &&
        namesIn(tmp).some((work) => existsSync(join(tmp, work, "diff/lower"))),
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
      const entry = join(fileOf(first, name, "a"), "../..");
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
    const large = await push("app", ["large"], 2 << 20);
    await expect(new Puller(store).pull(large.name, undefined, true)).rejects.toThrow("ENOSPC");
    expect([
      readdirSync(join(store.root, "layers")).length,
      readdirSync(join(store.root, "tmp")),
      readdirSync(join(store.root, "pool/tmp")),
      cachedFiles(),
    ]).toEqual([1, [], [], []]);
  });

  test("a full cache fails no pull", async () => {
    mountTmpfs(join(dir, "cache"), "size=1m,mode=700");
    const store = cluster("one")[0];
    const image = await new Puller(store).pull((await push("app", ["large"], 2 << 20)).name);
    expect(readFileSync(join(store.lowerDirs(image)[0]!, "large"))).toHaveLength(2 << 20);
    expect([cachedFiles(), readdirSync(join(dir, "cache/tmp"))]).toEqual([[], []]);
  });

  test("a cache on overlayfs, which cannot hold whiteouts, gets no layer", async () => {
    const [cache, lower, upper, work] = ["cache", "lower", "upper", "work"].map((n) =>
      join(dir, n),
    );
    for (const path of [cache, lower, upper, work]) mkdirSync(path!, 0o700);
    mountOverlay(cache!, [lower!], upper!, work!);
    stack.adopt(cache!, detachMount);
    await new Puller(cluster("one")[0]).pull((await push("app", ["a"])).name);
    expect([filesIn("cache"), filesIn("one/node1/pool")]).toEqual([[], ["a"]]);
  });

  test("the cache gives way to a pull, and to other files that fill the disk", async () => {
    mountTmpfs(join(dir, "cache"), "size=4m,mode=700");
    const [old] = cluster("old");
    for (const name of ["a", "b", "c"])
      await new Puller(old).pull((await push("app", [name], 1 << 20)).name);
    old.close();
    rmSync(join(dir, "old"), { recursive: true });
    const [store] = cluster("cache/new");
    await store.maintain(() => new Set());
    expect(filesIn("cache")).toEqual(["a", "b", "c"]);
    writeFileSync(join(dir, "cache/volume"), Buffer.alloc(512 << 10));
    await store.maintain(() => new Set());
    expect(filesIn("cache")).toEqual(["b", "c"]);
    await new Puller(store).pull((await push("app", ["large"], 2 << 20)).name);
    expect(filesIn("cache")).toContain("large");
  });

  test("removing an image frees its space, also on a full disk and after its last container", async () => {
    const disk = mountTmpfs(join(dir, "disk"), "size=4m");
    const [store] = cluster("disk/one", undefined, "disk/cache");
    const [a, b] = [await push("app", ["a"], 1 << 20), await push("app", ["b"], 1 << 20)];
    for (const { name } of [a, b]) await new Puller(store).pull(name);
    let inUse: Set<string>;
    {
      using lease = store.lease();
      inUse = new Set(store.holdLayers(store.find(b.name)!.layers, lease));
    }
    expect(() => writeFileSync(join(disk, "rest"), Buffer.alloc(4 << 20))).toThrow("ENOSPC");
    for (const { name } of [a, b]) await store.remove(name, inUse);
    await store.maintain(() => inUse);
    expect(filesIn("disk/cache")).toEqual(["b"]);
    await store.maintain(() => new Set());
    expect([filesIn("disk/cache"), cluster("disk/one")[0].list()]).toEqual([[], []]);
  });

  test("a built layer with an origin is written once for all clusters, and again if it is damaged", async () => {
    const layer = digestOf("built");
    const origin = { registry: "(built in)", repository: "program", blob: layer };
    let writes = 0;
    const build = async (name: string): Promise<void> => {
      const [store] = cluster(name);
      using _lease = store.lease([layer]);
      const fill = (diff: string): number => {
        writes++;
        writeFileSync(join(diff, "program"), "program");
        return 7;
      };
      await store.buildLayer(layer, fill, origin);
      expect(store.hasLayer(layer)).toBe(true);
    };
    await build("one");
    await build("two");
    expect(writes).toBe(1);
    const cache = new LayerCache(join(dir, "cache"));
    truncateSync(join(cache.dirOf(cache.entries()[0]!.id), "diff/program"));
    await build("three");
    await build("four");
    expect(writes).toBe(2);
  });

  test("a built layer stays intact when the host's file that it links to gets another link", async () => {
    const [store] = cluster("one");
    const program = join(dir, "program");
    writeFileSync(program, "program");
    const layer = digestOf("built");
    using _lease = store.lease([layer]);
    await store.buildLayer(layer, (diff) => {
      linkSync(program, join(diff, "program"));
      return 7;
    });
    const cache = new LayerCache(join(dir, "cache"));
    const cached = { pool: cache, id: namesIn(join(dir, "cache/layers"))[0]! };

    linkSync(program, join(dir, "in-another-cache"));
    expect(await checkIntact(cached)).toBe(true);
    writeFileSync(program, "another program");
    expect(await checkIntact(cached)).toBe(false);
  });

  test("after an image is removed, a pull replaces a damaged layer that others still use", async () => {
    const [a, b] = [await push("app", ["a", "top"]), await push("app", ["b", "top"])];
    const [store, second] = cluster("one");
    const [other] = cluster("two");
    for (const node of [store, second, other])
      for (const { name } of [a, b]) await new Puller(node).pull(name);
    truncateSync(fileOf(store, a.name, "top"));
    for (const node of [store, second]) await node.remove(a.name);
    for (const node of [store, second, cluster("three")[0]]) {
      await new Puller(node).pull(a.name);
      expect(readFileSync(fileOf(node, a.name, "top"))).toHaveLength(1000);
    }
    expect(downloadsOf(a.blobs[1]!)).toBe(2);
  });

  test("an image that a user pulls or keeps moves into the data directory, once for all nodes", async () => {
    const [a, b] = [await push("app", ["a"]), await push("app", ["b"])];
    const nodes = cluster("one");
    await new Puller(cluster("two")[0]).pull(a.name);
    for (const node of nodes) await new Puller(node).pull(b.name);
    await Promise.all(nodes.map((node) => new Puller(node).pull(a.name, undefined, true)));
    await Promise.all(nodes.map((node) => node.keep(node.find(b.name)!)));
    // A kubelet's pull does not make it the kubelet's.
    await new Puller(nodes[0]).pull(a.name);
    expect([...a.blobs, ...b.blobs].map(downloadsOf)).toEqual([1, 1]);
    expect(filesIn("one/node1/pool")).toEqual(["a", "b"]);
    rmSync(join(dir, "cache"), { recursive: true });
    renameSync(join(dir, "one"), join(dir, "moved"));
    for (const node of cluster("moved"))
      expect(node.list().map(({ pulledByKubelet }) => pulledByKubelet)).toEqual([
        undefined,
        undefined,
      ]);
  });

  test("a layer that an earlier release has shared by hard links is copied for new containers", async () => {
    const tar = await layerWith("a");
    const name = digestOf(tar);
    const layerIn = (store: string) => join(dir, store, "layers", name.slice(7));
    const layers = ["one/node1", "one/node2", "alone/node1"].map(layerIn);
    for (const layer of layers) {
      mkdirSync(join(layer, "diff"), { recursive: true, mode: 0o700 });
      for (const [file, text] of Object.entries({ fits: "any", synced: "", size: "1" }))
        writeFileSync(join(layer, file), text);
    }
    const [first, second, alone] = layers.map((layer) => join(layer, "diff"));
    writeFileSync(join(first!, "a"), "a");
    linkSync(join(first!, "a"), join(second!, "a"));
    writeFileSync(join(alone!, "a"), "a");
    const nodes = [...cluster("one"), cluster("alone")[0]];
    for (const node of nodes) {
      await node.add({ config: configOf([tar]), names: ["app:1"] });
      using lease = node.lease([name]);
      await node.unshareLayers([name], lease);
      expect(statSync(fileOf(node, "app:1", "a")).nlink).toBe(1);
    }
    expect([filesIn("one/node1/pool"), filesIn("alone/node1/pool")]).toEqual([["a"], []]);
    // Containers of the earlier release know the layer by its name.
    const replaced = () => namesIn(join(nodes[0]!.root, "replaced")).length;
    await nodes[0]!.collect(new Set([name]));
    expect(replaced()).toBe(1);
    await nodes[0]!.maintain(() => new Set());
    expect([replaced(), readFileSync(fileOf(nodes[0]!, "app:1", "a"), "utf8")]).toEqual([0, "a"]);
  });

  test.skipIf(lacks("mkfs.ext4", "/dev/loop-control"))(
    "a load that has returned survives a power cut",
    async () => {
      const [file, disk, archive] = ["disk.img", "disk", "app.tar"].map((name) => join(dir, name));
      const script = 'truncate -s 32M "$0"; mkfs.ext4 -q "$0"; mkdir "$1"; mount -o loop "$0" "$1"';
      await mustRun(["sh", "-ec", script, file!, disk!]);
      stack.adopt(disk!, detachMount);
      const nodes = cluster("disk/one");
      for (const version of ["old", "new"]) {
        writeFileSync(archive!, await dockerArchive("app:1", [await layerWith(version)]));
        await Promise.all(nodes.map((node) => importArchive(node, archive!)));
      }
      const fd = openSync(disk!, "r");
      const result = libc().ioctl(fd, EXT4_IOC_SHUTDOWN, ptr(Uint32Array.of(NO_LOG_FLUSH)));
      closeSync(fd);
      expect(result).toBe(0);
      await mustRun(["sh", "-ec", 'umount "$1"; mount -o loop "$0" "$1"', file!, disk!]);
      expect(await mustRun(["find", disk!, "-name", "unsynced"])).toBe("");
      for (const node of cluster("disk/one"))
        expect(readFileSync(fileOf(node, "app:1", "new"))).toEqual(Buffer.alloc(1000, "new"));
    },
  );

  test("copies, also on another file system, keep all that a layer has", async () => {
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
      join(dir, "near"),
      join(mountTmpfs(join(dir, "other"), "size=1m"), "copied"),
    ]) {
      copyLayerTree(original, to);
      expect(await buffer(repackLayer(to))).toEqual(await buffer(repackLayer(original)));
      expect([summarizeTree(to).entries, hasOutsideLinks(to)]).toEqual([6, false]);
    }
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
