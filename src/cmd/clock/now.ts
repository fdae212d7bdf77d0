// `kubun clock now`
import { command } from "../model/flags.ts";
import { clusterConfig } from "../model/shared-flags.ts";
import { withTestServices } from "../model/test-services.ts";

export default command({
  name: "clock now",
  summary: "Prints the time of a test cluster",
  examples: [["kubun clock now", "Print the cluster's time in RFC 3339 format"]],
  flags: { kubeconfig: clusterConfig },
  async run({ kubeconfig }) {
    const { milliseconds } = await withTestServices(kubeconfig, ({ clock }) => clock.now({}));
    process.stdout.write(`${new Date(Number(milliseconds)).toISOString()}\n`);
  },
});
