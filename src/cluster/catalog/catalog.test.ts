import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { knownClusters } from "./catalog.ts";

test("damaged entries of the index are ignored", () => {
  const home = mkdtempSync(join(tmpdir(), "kubun-catalog-"));
  const before = process.env.KUBUN_HOME;
  try {
    process.env.KUBUN_HOME = home;
    mkdirSync(join(home, "index"));
    for (const [i, text] of [
      "",
      "null",
      "[]",
      '{"id":"a","path":"/a"}',
      '{"id":1,"path":2,"runDir":3}',
    ].entries())
      writeFileSync(join(home, "index", `${i}.json`), text);
    expect(knownClusters()).toEqual([]);
  } finally {
    if (before === undefined) delete process.env.KUBUN_HOME;
    else process.env.KUBUN_HOME = before;
    rmSync(home, { recursive: true, force: true });
  }
});
