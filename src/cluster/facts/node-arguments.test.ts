import { expect, test } from "bun:test";
import { kubunDistribution } from "../distribution.ts";
import { chooseDistributionsBy } from "../model/distribution.ts";
import { checkNodeArguments, expandArguments } from "./node-arguments.ts";

chooseDistributionsBy(async () => kubunDistribution);

test("a joining machine's feature gates are checked against the cluster's version", async () => {
  const flags = await expandArguments({ kubeletArgs: ["feature-gates=PodsAPI=false"] });
  await checkNodeArguments(flags, { kubernetesVersion: "1.37" });
  await expect(checkNodeArguments(flags, {})).rejects.toThrow("unrecognized feature gate: PodsAPI");
});
