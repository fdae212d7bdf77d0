// `kubun clock advance`

import { apiFlags } from "../../model/api-config.ts";
import { command, duration, UsageError } from "../../model/flags.ts";
import { withTestServices } from "../../model/test-services.ts";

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
  examples: [
    [
      "kubun clock advance 1h",
      "Let an hour pass for CronJobs, TTLs and leases, and print the new time",
    ],
  ],
  flags: apiFlags,
  async run(values, [step]) {
    const request = { milliseconds: millisecondsOf(step) };
    const time = await withTestServices(values, ({ clock }) => clock.advance(request));
    for (const warning of time.warnings?.messages ?? [])
      process.stderr.write(`Warning: ${warning}\n`);
    process.stdout.write(`${new Date(Number(time.milliseconds)).toISOString()}\n`);
  },
});
