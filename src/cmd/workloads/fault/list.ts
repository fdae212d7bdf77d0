// `kubun fault list`
import { ruleOfMessage } from "../../../client/fault-rule.ts";
import { remedy } from "../../../cluster/model/remedy.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { apiFlags } from "../../model/api-config.ts";
import { command } from "../../model/flags.ts";
import { output } from "../../model/shared-flags.ts";
import { tableColumns } from "../../model/table-columns.ts";
import { withTestServices } from "../../model/test-services.ts";

export default command({
  name: "fault list",
  summary: "Lists the faults of a test cluster, and how many requests each has affected",
  examples: [["kubun fault list -o json", "List the faults for a script"]],
  flags: { ...apiFlags, output },
  async run(o) {
    const listed = await withTestServices(o, ({ faults }) => faults.list({}));
    const faults = listed.faults.map(({ id, rule, hits }) => ({
      id,
      rule: ruleOfMessage(rule!),
      hits,
    }));
    if (o.output === "json")
      return void process.stdout.write(`${JSON.stringify(faults, null, 2)}\n`);
    if (faults.length === 0)
      return void process.stderr.write(`no faults: ${remedy("fault add TYPE")} adds one\n`);
    const rows = faults.map(({ id, rule: { type, times, ...rest }, hits }) => [
      String(id),
      type,
      times ? `${hits}/${times}` : String(hits),
      Object.entries(rest)
        .map(([field, value]) => `${field}=${value}`)
        .join(" "),
    ]);
    process.stdout.write(`${formatColumns([tableColumns.faultList, ...rows])}\n`);
  },
});
