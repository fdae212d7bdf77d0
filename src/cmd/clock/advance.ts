// `kubun clock advance`
import { command, duration, UsageError } from "../model/flags.ts";
import { clusterConfig } from "../model/shared-flags.ts";
import { withTestServices } from "../model/test-services.ts";

function millisecondsOf(text = ""): bigint {
  try {
    return BigInt(Math.round(duration(0, "").parse(text)));
  } catch (error) {
    throw new UsageError(`invalid duration ${JSON.stringify(text)}: ${(error as Error).message}`);
  }
}

export default command({
  name: "clock advance",
  summary: "Moves the clock of a test cluster forward, and runs the timers that fall due",
  usage: "DURATION",
  maxArguments: 1,
  examples: [["kubun clock advance 1h", "Let an hour pass for CronJobs, TTLs and leases, and print the new time"]],
  flags: { kubeconfig: clusterConfig },
  async run({ kubeconfig }, [step]) {
    const request = { milliseconds: millisecondsOf(step) };
    const { milliseconds } = await withTestServices(kubeconfig, ({ clock }) => clock.advance(request));
    process.stdout.write(`${new Date(Number(milliseconds)).toISOString()}\n`);
  },
});
