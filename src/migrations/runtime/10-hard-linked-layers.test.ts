// @needs linux
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Relocator } from "../../runtime/images/relocate.ts";
import * as threads from "../../runtime/images/threads.ts";
import { unshareLayer } from "./10-hard-linked-layers.ts";

let path: string;
beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), "kubun-test-"));
});
afterEach(() => rmSync(path, { recursive: true }));

test.each([
  [true, ["claim", "claim", "scan", "copy"]],
  [false, ["claim", "claim", "scan"]],
])(
  "a layer with outside links: %p is handled once, also by two at a time",
  async (hasLinks, expected) => {
    const calls: string[] = [];
    let id = "layer";
    using _ = spyOn(threads, "runInThread").mockImplementation((async (_: string, dir: string) => {
      calls.push(dir === join(path, "diff") ? "scan" : dir);
      return hasLinks;
    }) as never);
    using _copy = spyOn(Relocator.prototype, "replaceWithCopy").mockImplementation((async () => {
      calls.push("copy");
      id = "copy";
    }) as never);
    let last: Promise<void> | undefined;
    async function claim(): Promise<Disposable> {
      calls.push("claim");
      const earlier = last;
      const { promise, resolve } = Promise.withResolvers<void>();
      last = promise;
      await earlier;
      return { [Symbol.dispose]: resolve };
    }
    const store = { pathOf: () => path, idOf: () => id };
    const unshare = () => unshareLayer(store as never, { claim } as never, "layer", {} as never);
    await Promise.all([unshare(), unshare()]);
    await unshare();
    expect(calls).toEqual(expected);
  },
);
