import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { imagesOnlyOn } from "./far-images.ts";

const NAME = "docker.io/library/x:1";
const DIGEST = "docker.io/library/x@sha256:01";
const others = (length: number): string[] => Array.from({ length }, (_, i) => `y:${i}`);
const nodeWith = (names: string[]) =>
  ({ status: { images: names.map((name) => ({ names: ["z:1", name] })) } }) as core.Node;

test.each<[string, string, string[], string[], boolean]>([
  ["only it lists", NAME, [NAME], [], true],
  ["is named by its digest", `${NAME}@sha256:01`, [DIGEST], [], true],
  ["is named by its ID", "0123456789ab", [], [], true],
  ["may be beyond the end of its list", NAME, others(50), [], true],
  ["another node has pulled", NAME, [NAME], [NAME], false],
  ["it does not list", NAME, others(49), [], false],
  ["is built in", "kubun.dev/bun:latest", ["kubun.dev/bun:latest"], [], false],
])("tells whether a node's loss may take an image that %s", (_, name, own, pulled, isLost) => {
  expect(imagesOnlyOn(nodeWith(own), [name], [nodeWith(pulled)])).toEqual(isLost ? [name] : []);
});
