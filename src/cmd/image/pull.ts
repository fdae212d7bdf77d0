// `kubun image pull`
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { command, UsageError } from "../model/flags.ts";
import { checkedName } from "./names.ts";
import { withTransferProgress } from "./progress.ts";
import { openAllNodes } from "./targets.ts";

export default command({
  name: "image pull",
  summary: "Pulls images on every node that does not have them",
  usage: "NAME...",
  examples: [["kubun image pull postgres:17", "Pull an image before a pod needs it, and show the progress"]],
  maxArguments: Number.POSITIVE_INFINITY,
  flags: clusterFlags,
  async run(values, names) {
    if (names.length === 0) throw new UsageError("expected the names of the images to pull");
    for (const name of names) checkedName(name, "NAME");
    await using target = await openAllNodes(values);
    for (const name of names) {
      await withTransferProgress(`pulling ${name}`, target, target.pull(name));
      process.stdout.write(`${normalizeReference(name)}\n`);
    }
  },
});
