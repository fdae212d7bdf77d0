import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { createNamespaces, inNamespace, removeNamespace } from "./netns.ts";
import { nftablesGeneration } from "./nft-generation.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-generation-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test.skipIf(lacks("root"))("the nftables generation changes only when a table does", () => {
  const pin = join(dir, "net");
  createNamespaces({ net: pin });
  try {
    const generation = () => inNamespace("net", pin, nftablesGeneration);
    const nft = (...args: string[]) =>
      expect(Bun.spawnSync(["nsenter", `--net=${pin}`, "nft", ...args]).exitCode).toBe(0);
    const first = generation();
    expect(first).toBeNumber();
    nft("list", "tables");
    expect(generation()).toBe(first);
    nft("add", "table", "ip", "another");
    expect(generation()).not.toBe(first);
  } finally {
    removeNamespace(pin);
  }
});
