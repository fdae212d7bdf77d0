// The commands of the whole manual. readme.test.ts has those of the README alone.
//
// @peers helm
// @not-on-deno the manual's bin/kubun runs the executable
// @long
// @reads README.md docs/ examples/ src/cmd/
import { test } from "bun:test";
import { blocksOf, pages } from "../../scripts/doc-blocks.ts";
import { followAlone, followOnCluster } from "./support/manual.ts";

const blocks = pages.flatMap((page) => blocksOf(page));

test("the commands of the README and the manual give the cluster that they describe", async () => {
  await followOnCluster(blocks);
}, 900_000);

for (const page of new Set(blocks.flatMap(({ test, page }) => (test === "alone" ? [page] : []))))
  test(`${page} says what works without a cluster`, async () => {
    await followAlone(blocksOf(page));
  }, 600_000);
