// `kubun clock now`

import { apiFlags } from "../../model/api-config.ts";
import { command } from "../../model/flags.ts";
import { withTestServices } from "../../model/test-services.ts";

export default command({
  name: "clock now",
  examples: [["kubun clock now", "Print the cluster's time in RFC 3339 format"]],
  flags: apiFlags,
  async run(values) {
    const { milliseconds } = await withTestServices(values, ({ clock }) => clock.now({}));
    process.stdout.write(`${new Date(Number(milliseconds)).toISOString()}\n`);
  },
});
