// The commands of the README and the first image build, as a user with sudo types them.
//
// @peers helm
// @not-on-deno the README's kubun runs the executable
import { test } from "bun:test";
import { blocksOf } from "../../../scripts/docs/doc-blocks.ts";
import { followOnCluster } from "../support/manual.ts";

test("the commands of the README give the cluster that they describe", async () => {
  await followOnCluster([...blocksOf("README.md"), blocksOf("docs/images.md")[0]!]);
});
