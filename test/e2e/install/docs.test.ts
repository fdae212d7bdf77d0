// The commands of the whole manual. readme.test.ts has those of the README alone.
//
// @peers helm tilt
// @not-on-deno the manual's kubun runs the executable
// @long
// @reads README.md docs/ examples/ src/cmd/ src/components/calico/ src/components/etcd/
// @reads src/components/serving/health-server.ts
import { test } from "bun:test";
import { type Block, blocksOf, pages, proseCommandsOf } from "../../../scripts/docs/doc-blocks.ts";
import { followAlone, followOnCluster } from "../support/manual.ts";

const blocks = pages.flatMap((page) => blocksOf(page));

test("the commands of the README and the manual give the cluster that they describe", async () => {
  await followOnCluster(blocks);
}, 900_000);

for (const page of new Set(blocks.flatMap(({ test, page }) => (test === "alone" ? [page] : []))))
  test(`${page} says what works without a cluster`, async () => {
    await followAlone(blocksOf(page));
  }, 600_000);

/** The commands in sentences that are not for the quick start's cluster as it is. */
const notFollowed: Readonly<Record<string, RegExp>> = {
  "has a placeholder": /\b[A-Z]{2,}\b|\bN\b|…/,
  "only names a command": /(image (build|load)|exec|remove|restore|--config|--at)$/,
  "is about other machines or another cluster":
    /\b(join|leave|machines|kind|ha)\b|--data-dir|--control-plane/,
  "stops the cluster, or needs an init system": /kubun (down|(un)?install)/,
  "runs until it is stopped": / -f$|\| less|kubun (calico|flannel)/,
  "needs a cluster of its own": /kubun (run|clock|check) /,
};

test("the commands in the manual's sentences work on the quick start's cluster", async () => {
  // The commands of health.md are for clusters that have a fault.
  const found = pages
    .filter((page) => !/internals|reference\/health/.test(page))
    .flatMap(proseCommandsOf)
    .filter((text) => !Object.values(notFollowed).some((pattern) => pattern.test(text)));
  // More nodes would slow down every later restart.
  const commands = [...new Set(found)].sort(
    (a, b) => +a.includes("--nodes") - +b.includes("--nodes"),
  );
  const prose = commands.map((text, line): Block => ({ page: text, line, text, test: "cluster" }));
  await followOnCluster([...blocksOf("README.md"), ...prose]);
}, 900_000);
