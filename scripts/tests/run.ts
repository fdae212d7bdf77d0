// Puts steps and jobs into the queue, prints each as it ends, and collects the results.
import { type Outcome, type RunOptions, runJob } from "./job.ts";
import { cpuNeedOf, type Job } from "./plan.ts";
import { type ProcessResult, runProcess } from "./process.ts";
import { runQueue, type Slots, type Task } from "./queue.ts";
import { progressLine, type Results, stepLine } from "./report.ts";
import { denoBuild, downloadTitle, type Step } from "./steps.ts";
import type { Timings } from "./timings.ts";

export interface Work {
  steps: readonly Step[];
  jobs: readonly Job[];
  /** The titles of the steps that every job waits for, besides the downloads of its own peers. */
  beforeJobs: readonly string[];
}

export interface WorkOptions extends RunOptions {
  slots: Slots;
  timings: Timings;
  /** Whether a peer that cannot be had is an error. Otherwise its tests are skipped. */
  needsAllPeers: boolean;
  onOutcome?: (outcome: Outcome) => void;
}

export async function runWork(work: Work, options: WorkOptions): Promise<Results> {
  const { signal } = options;
  const steps: ProcessResult[] = [];
  const outcomes: Outcome[] = [];

  const stepTask = ({ title, command, env: own, after, isOptional }: Step): Task => ({
    title,
    after,
    seconds: (options.timings[title] ?? 0) / 1000,
    cpu: "shared",
    async run() {
      // A test can start a runner of its own, which may download every peer.
      const env = { ...own, ...process.env, KUBUN_PEERS: undefined };
      const result = await runProcess(title, command, { env, isVerbose: false, signal });
      console.log(stepLine(result));
      if (result.exitCode !== 0 && isOptional && !options.needsAllPeers) {
        console.log(`  Skipping the tests that need it. See ${result.logFile}`);
        return true;
      }
      steps.push(result);
      return result.exitCode === 0;
    },
  });
  const jobTask = (job: Job): Task => ({
    title: job.title,
    after: [
      ...work.beforeJobs,
      ...job.peers.map(downloadTitle),
      ...(job.peers.includes("deno") ? [denoBuild.title] : []),
    ],
    seconds: job.seconds,
    cpu: cpuNeedOf(job),
    async run() {
      const outcome = await runJob(job, options);
      console.log(progressLine(outcome));
      outcomes.push(outcome);
      options.onOutcome?.(outcome);
      return outcome.exitCode === 0;
    },
  });

  const tasks = [...work.steps.map(stepTask), ...work.jobs.map(jobTask)];
  const notRun = await runQueue(tasks, options.slots, signal);
  return { outcomes, steps, notRun: notRun.map(({ title }) => title) };
}

/** A signal that aborts when the user or a service manager stops the run. */
export function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => controller.abort());
  return controller.signal;
}
