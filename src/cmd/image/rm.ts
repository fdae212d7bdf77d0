// `kubun image rm`

import { clusterFlags } from "../model/find-cluster.ts";
import { command, UsageError } from "../model/flags.ts";
import { openTarget } from "./targets.ts";

export default command({
  name: "image rm",
  working: "removing the images",
  summary: "Removes images from every node",
  usage: "NAME...",
  examples: [["kubun image rm app:1 3f57d9401f8d", "Remove one image by name and one by ID"]],
  maxArguments: Number.POSITIVE_INFINITY,
  flags: clusterFlags,
  async run(values, args) {
    if (args.length === 0) throw new UsageError("expected the names or IDs of the images to remove");
    await using target = await openTarget(values);
    let code = 0;
    for (const name of args) {
      if (await target.remove(name)) process.stdout.write(`${name}\n`);
      else {
        process.stderr.write(`kubun: ${name}: no such image\n`);
        code = 1;
      }
    }
    return code;
  },
});
