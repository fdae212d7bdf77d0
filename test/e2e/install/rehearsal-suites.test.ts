// The part of a release's rehearsal that runs Kubernetes' own end-to-end tests.
//
// @needs time
// @long
// @reads scripts/upstream/e2e
import { expect, test } from "bun:test";
import { join } from "node:path";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { root } from "../support/tools.ts";

const { KUBUN_E2E_SUITE: suite = "", KUBUN_E2E_IMAGES: images = "" } = process.env;

test
  .skipIf(
    lacks(...containers, ["KUBUN_E2E_SUITE and KUBUN_E2E_IMAGES", suite !== "" && images !== ""]),
  )
  .each(["conformance", "kind-job", "kind-job --kind"])(
  "upstream's suite has only the listed exceptions in the set %s",
  async (set) => {
    const out = join(root, ".cache/upstream-e2e", set.replace(" -", ""));
    const flags = [`--suite=${suite}`, `--images=${images}`, `--out=${out}`, ...set.split(" ")];
    const command = [process.execPath, join(root, "scripts/upstream/e2e.ts"), ...flags];
    expect(await Bun.spawn(command, { stdio: ["ignore", "inherit", "inherit"] }).exited).toBe(0);
  },
  80 * 60_000,
);
