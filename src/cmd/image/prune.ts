// `kubun image prune`

import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { command } from "../model/flags.ts";
import { openTarget } from "./targets.ts";

export default command({
  name: "image prune",
  working: "removing untagged images",
  summary: "Removes untagged images that no container uses from every node",
  description: `An image loses its tag when another one is built, imported or pulled under the same name.
Images that were pulled by digest have no tag either. 'kubun image list' shows both as <none>.`,
  examples: [["kubun image prune", "Free the disk space of earlier builds, and print their IDs"]],
  flags: clusterFlags,
  async run(values) {
    await using target = await openTarget((await findCluster(values)).dir.path);
    for (const id of await target.prune()) process.stdout.write(`${id}\n`);
  },
});
