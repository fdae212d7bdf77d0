// What CI checks besides the tests. scripts/tests/steps.ts has the list.

import { interruption, runWork } from "./tests/run.ts";
import { slotsFor } from "./tests/slots.ts";
import { checks } from "./tests/steps.ts";
import { readTimings } from "./tests/timings.ts";

const signal = interruption();
const { steps } = await runWork(
  { steps: checks, jobs: [], beforeJobs: [] },
  {
    slots: slotsFor(),
    timings: readTimings(),
    needsAllPeers: false,
    isVerbose: false,
    isExhaustive: false,
    args: [],
    signal,
  },
);
if (signal.aborted) process.exit(130);
const failed = steps.filter(({ exitCode }) => exitCode !== 0);
for (const { title, log } of failed) console.log(`\n== ${title}\n${log}`);
process.exitCode = failed.length > 0 ? 1 : 0;
