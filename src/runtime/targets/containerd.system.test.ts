// Compares layer unpacking with Debian's containerd on seeded random layers, and tests imports into
// it.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { detachAllUnder, mountOverlay } from "../../platform/linux/mount.ts";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { seeded } from "../../testing/seed.ts";
import { until } from "../../testing/until.ts";
import { importArchive } from "../images/archive.ts";
import { ImageStore } from "../images/store.ts";
import { dockerArchive, ociArchive } from "../testing/archives.ts";
import { impliedDirs, listing, randomLayers, rawTar } from "../testing/random-layers.ts";
import { containerdImages } from "./containerd.ts";

const SEEDS = 6;

describe.skipIf(lacks("root", "containerd"))("containerd", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-peer-"));
  const socket = join(dir, "containerd.sock");
  const ctr = (...args: string[]) =>
    run(["ctr", "--address", socket, "--namespace", "test", ...args]);
  let containerd: Bun.Subprocess | undefined;

  beforeAll(async () => {
    const without = [
      "grpc.v1.cri",
      "internal.v1.opt",
      "internal.v1.restart",
      "internal.v1.tracing",
      "tracing.processor.v1.otlp",
    ];
    const others = ["aufs", "btrfs", "devmapper", "zfs"].map((name) => `snapshotter.v1.${name}`);
    const disabled = JSON.stringify([...without, ...others].map((name) => `io.containerd.${name}`));
    const config = `version = 2\nroot = "${dir}/root"\nstate = "${dir}/state"\ndisabled_plugins = ${disabled}\n[grpc]\naddress = "${socket}"\n`;
    writeFileSync(join(dir, "config.toml"), config);
    containerd = Bun.spawn(["containerd", "--config", join(dir, "config.toml")], {
      stdout: "ignore",
      stderr: "ignore",
    });
    await until(
      "containerd to answer",
      async () => existsSync(socket) && (await ctr("version")).code === 0,
    );
  });

  afterAll(async () => {
    detachAllUnder(dir);
    containerd?.kill();
    await containerd?.exited;
    rmSync(dir, { recursive: true, force: true });
  });

  test("gives a container the same files", async () => {
    const store = new ImageStore(join(dir, "store"));
    for (let seed = 1; seed <= SEEDS; seed++) {
      const layers = randomLayers(seeded(seed));
      const name = `test.local/layers:${seed}`;
      const archive = join(dir, "image.tar");
      writeFileSync(archive, await dockerArchive(name, layers.map(rawTar)));
      expect(await ctr("images", "import", archive)).toMatchObject({ code: 0 });
      const [image] = await importArchive(store, archive);
      const [theirs, ours, upper, work] = ["theirs", "ours", "upper", "work"].map((part) =>
        join(dir, `${part}${seed}`),
      ) as [string, string, string, string];
      for (const directory of [theirs, ours, upper, work]) mkdirSync(directory);
      expect(await ctr("images", "mount", name, theirs)).toMatchObject({ code: 0 });
      mountOverlay(ours, store.lowerDirs(image!), upper, work);
      // containerd gives implicit directories the time of unpacking.
      const untimed = impliedDirs(layers);
      expect({ seed, files: listing(ours, untimed) }).toEqual({
        seed,
        files: listing(theirs, untimed),
      });
    }
  });

  test("imports archives that containerd cannot read itself, under the requested names", async () => {
    const target = containerdImages(socket);
    const layers = [rawTar([{ name: "f", type: "file", content: Buffer.from("f") }])];
    const file = join(dir, "packed");
    const names = async () =>
      (
        await run([
          "ctr",
          "--address",
          socket,
          "--namespace",
          "k8s.io",
          "images",
          "list",
          "--quiet",
        ])
      ).stdout
        .trim()
        .split("\n");
    writeFileSync(file, gzipSync(await dockerArchive("test.local/docker:1", layers)));
    expect(await target.import(file, [])).toEqual(["test.local/docker:1"]);
    writeFileSync(file, await ociArchive("test.local/oci:1", layers));
    expect(await target.import(file, ["own:1"])).toEqual(["docker.io/library/own:1"]);
    expect(await names()).toEqual(["docker.io/library/own:1", "test.local/docker:1"]);
    expect((await target.base("own:1", dir)).files?.find("/f")?.type).toBe("file");
    writeFileSync(file, (await dockerArchive("test.local/torn:1", layers)).subarray(0, 2000));
    await expect(target.import(file, [])).rejects.toThrow(
      `${file} can't be imported: the archive ends in the middle of a file`,
    );
    expect((await names()).length).toBe(2);
  });
});
