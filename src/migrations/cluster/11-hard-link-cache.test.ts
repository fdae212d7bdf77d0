// @needs linux
import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as layerCache from "../../cluster/images/layer-cache.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { DataDir, newIdentity } from "../../cluster/model/data-dir.ts";
import { specFromValues } from "../../cluster/model/spec-values.ts";
import * as users from "../../cluster/model/user.ts";
import { hardLinkCache } from "./11-hard-link-cache.ts";
import { migrateFiles } from "./files.ts";

test("the cache of hard links is deleted, and a layer keeps its files", async () => {
  using stack = new DisposableStack();
  const home = stack.adopt(fs.mkdtempSync(join(tmpdir(), "kubun-test-")), (path) =>
    fs.rmSync(path, { recursive: true }),
  );
  stack.adopt(process.env.KUBUN_HOME, (before) => (process.env.KUBUN_HOME = before));
  process.env.KUBUN_HOME = home;
  const cache = join(home, "cache/images");
  const layerFile = join(home, "layer-file");
  fs.mkdirSync(cache, { recursive: true, mode: 0o700 });
  fs.writeFileSync(layerFile, "kept");
  fs.linkSync(layerFile, join(cache, "file"));
  const record = { ...newIdentity(), ...specFromValues({}), format: 1 };
  await migrateFiles(record, new DataDir(home));
  expect([fs.existsSync(cache), fs.statSync(layerFile).nlink]).toEqual([false, 1]);
});

test.each([
  [{ KUBUN_HOME: "/own" }, true, "embedded", ["/own/cache/images"]],
  [{ KUBUN_HOME: "/own" }, true, "none", []],
  [{ KUBUN_HOME: "/missing" }, true, "embedded", []],
  [{}, true, "embedded", ["/var/cache/kubun/images"]],
  [{ XDG_CACHE_HOME: "/caches" }, false, "embedded", ["/caches/kubun/images"]],
  [
    { XDG_CACHE_HOME: "relative" },
    false,
    "embedded",
    [expect.stringMatching(/^\/.*\.cache\/kubun\/images$/)],
  ],
])(
  "with %j, as root: %p, and the runtime %s, %j is deleted",
  async (env, isRoot, runtime, expected) => {
    using stack = new DisposableStack();
    stack.adopt(process.env, (before) => (process.env = before));
    process.env = { HOME: process.env.HOME, ...env };
    stack.use(spyOn(users, "isRealRoot")).mockReturnValue(isRoot);
    stack
      .use(spyOn(fs, "existsSync"))
      .mockImplementation((path) => !`${path}`.startsWith("/missing"));
    const remove = stack.use(spyOn(layerCache, "removeCacheDir")).mockResolvedValue(undefined);
    await hardLinkCache.files!({ runtime } as ClusterFile, undefined as never);
    expect(remove.mock.calls.map(([path]) => path)).toEqual(expected);
  },
);
