// Images while no runtime runs, and a registry to build on.
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { lacks } from "../../testing/needs.ts";
import { freePort } from "../../testing/ports.ts";
import { buildImage } from "../build/build.ts";
import { localTarget } from "../targets/runtime.ts";
import { ociParts, tarOf } from "../testing/archives.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-target-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test.skipIf(lacks("root"))(
  "an image is built on one that is pulled for it; one without its base is refused",
  async () => {
    const parts = ociParts([await tarOf([{ name: "tmp/", mode: 0o1777 }])], { User: "7" });
    const blobs = new Map(
      [parts.config, parts.manifest, ...parts.layers].map((b) => [digestOf(b), b]),
    );
    let asked = 0;
    using registry = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch(request) {
        asked++;
        return new Response(
          new Uint8Array(blobs.get(request.url.split("/").at(-1)!) ?? parts.manifest),
        );
      },
    });
    const context = join(dir, "context");
    mkdirSync(context);
    writeFileSync(join(context, "f"), "f");
    writeFileSync(
      join(context, "Dockerfile"),
      `FROM 127.0.0.1:${registry.port}/base:1\nCOPY f /tmp/\n`,
    );
    await using target = await localTarget(join(dir, "one"));
    await using other = await localTarget(join(dir, "other"));
    const base = async (name: string) => {
      await target.pull(name);
      return await target.base(name, dir);
    };
    const build = () =>
      buildImage({ dir: context, name: "t:1", base }, async ({ archive }) => {
        await expect(other.import(archive, [])).rejects.toThrow(
          "the archive lacks its base layers, and no image on this node has them",
        );
        return await target.import(archive, []);
      });
    expect(await build()).toEqual(["docker.io/library/t:1"]);
    expect((await target.base("t:1", dir)).config.config?.User).toBe("7");
    expect((await target.base("t:1", dir)).files?.find("/tmp")?.mode).toBe(0o1777);
    const before = asked;
    await build();
    expect(asked).toBe(before);
    const absent = `127.0.0.1:${freePort()}/absent:1`;
    await expect(target.pull(absent)).rejects.toThrow(
      `image "${absent}" is not present and cannot be pulled: failed to resolve reference`,
    );
  },
);

test.skipIf(lacks("root"))("kubun.dev/bun is a base before the runtime's first start", async () => {
  await using target = await localTarget(join(dir, "restored"));
  await target.pull("kubun.dev/bun");
  const { files } = await target.base("kubun.dev/bun", dir);
  expect(files?.find("/usr/local/bin/bun")).toBeDefined();
});
