// @needs linux
import { expect, spyOn, test } from "bun:test";
import { nodeRootOf } from "../../cluster/node/node-root.ts";
import * as files from "../../platform/files.ts";
import * as layer from "../../runtime/images/layer.ts";
import { keepMetricsAddresses } from "./10-loopback-metrics.ts";

const FORMER = "cpu: 100m";

test.each<[object, string, boolean]>([
  [{}, FORMER, true],
  [{ isolateNodes: false }, FORMER, false],
  [{ format: 10 }, FORMER, false],
  [{ server: undefined }, FORMER, false],
  [{}, `${FORMER}\ncpu: "0"`, false],
  [{}, "", false],
])(
  "a cluster with %j and %j in its node's manifests stays on loopback: %p",
  (fields, text, stays) => {
    using _ = spyOn(layer, "resolveInside").mockImplementation((root) => root);
    using _read = spyOn(files, "readText").mockImplementation((root) =>
      root === nodeRootOf(0) ? text : undefined,
    );
    const cluster = { format: 9, server: "https://a.test", isolateNodes: true, ...fields };
    const saved = {};
    const dir = { set: (changes: object) => Object.assign(saved, changes) };
    keepMetricsAddresses({ dir, cluster } as never);
    expect([saved, cluster].map((each) => "hasLoopbackMetrics" in each)).toEqual([stays, stays]);
  },
);
