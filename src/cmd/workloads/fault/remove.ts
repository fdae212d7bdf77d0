// `kubun fault remove`

import { remedy } from "../../../cluster/model/remedy.ts";
import { apiFlags } from "../../model/api-config.ts";
import { bool, command, UsageError } from "../../model/flags.ts";
import { withTestServices } from "../../model/test-services.ts";

export default command({
  name: "fault remove",
  usage: "ID...",
  maxArguments: Number.POSITIVE_INFINITY,
  examples: [
    ["kubun fault remove 1", "Remove one fault"],
    ["kubun fault remove --all", "Remove all faults"],
  ],
  flags: { ...apiFlags, all: bool(false, "remove all faults") },
  async run({ all, ...choice }, ids) {
    if (all === ids.length > 0)
      throw new UsageError(`give either IDs or --all: ${remedy("fault list")} shows the IDs`);
    const invalid = ids.find((id) => !/^\d{1,9}$/.test(id));
    if (invalid !== undefined)
      throw new UsageError(
        `${JSON.stringify(invalid)} is not the ID of a fault: ${remedy("fault list")} shows them`,
      );
    await withTestServices(choice, async ({ faults }) => {
      if (all) await faults.clear({});
      for (const id of ids) await faults.remove({ id: Number(id) });
    });
  },
});
