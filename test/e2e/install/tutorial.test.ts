// "Get started" without sudo. docs.test.ts follows it as a user with sudo.
//
// @peers helm
// @not-on-deno the manual's kubun runs the executable
// @long
// @reads docs/tutorial.md examples/app/ src/cmd/image/ src/runtime/build/ src/runtime/images/bun
import { test } from "bun:test";
import { blocksOf } from "../../../scripts/docs/doc-blocks.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { followAlone, followRootless } from "../support/manual.ts";

const blocks = blocksOf("docs/tutorial.md").map((block) => ({
  ...block,
  text: block.text.replaceAll("sudo ", ""),
}));

test.skipIf(lacks(...containers))(
  "Get started works as root",
  async () => {
    await followAlone(blocks.map((block) => ({ ...block, asRoot: true })));
  },
  600_000,
);

test.skipIf(lacks(...containers, "newuidmap", "slirp4netns", "/etc/subuid"))(
  "Get started works without root",
  async () => {
    await followRootless(
      blocks.map((block) => ({
        ...block,
        text: block.text
          .replace(/^URL=.*/m, "$&:8880")
          .replace(/^OWNER=.*/m, 'OWNER="runAsUser: 0"'),
      })),
    );
  },
  600_000,
);
