import { expect, test } from "bun:test";
import { checkArguments, expandArguments } from "./node-arguments.ts";

test("a joining machine's feature gates are checked against the cluster's version", async () => {
  const flags = await expandArguments({ kubeletArgs: ["feature-gates=PodsAPI=false"] });
  await checkArguments(flags, { kubernetesVersion: "1.37" });
  await expect(checkArguments(flags, {})).rejects.toThrow("unrecognized feature gate: PodsAPI");
});
