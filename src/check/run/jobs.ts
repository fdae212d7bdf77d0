// What happens to Jobs over time. The cluster's own CronJob and TTL controllers are off, because
// their work would depend on the time of day, and on how far the check runs the clock.
import type * as batch from "../../api/gen/batch/v1.ts";
import { StatusError } from "../../api/status.ts";
import { jobs } from "../../client/resources.ts";
import { refusalProblems } from "../judge/requests.ts";
import { CRON_JOB_ANNOTATION, workloadProblems } from "../judge/workloads.ts";
import { idOf, isKind, refOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import type { Trial } from "./trial.ts";

async function deleteJobs(trial: Trial, all: readonly batch.Job[]): Promise<void> {
  for (const { metadata } of all) {
    const target = { ...jobs, namespace: metadata.namespace, name: metadata.name! };
    await trial.cluster.api.delete(target, { propagationPolicy: "Background" });
  }
  if (all.length > 0) await trial.pause();
}

/** Deletes the finished Jobs that have a TTL, as the time between two releases would. */
export async function expireJobs(trial: Trial): Promise<void> {
  const expired = (await trial.list(jobs)).filter(
    ({ spec, status }) => spec.ttlSecondsAfterFinished !== undefined && status?.completionTime,
  );
  await deleteJobs(trial, expired);
}

/** Runs each CronJob once, like `kubectl create job --from`. */
export async function runCronJobs(
  trial: Trial,
  { objects }: ClusterState,
  absent: ReadonlySet<string>,
): Promise<Problem[]> {
  const cronJobs = objects.filter((object) => isKind(object, "batch/CronJob")) as batch.CronJob[];
  const problems: Problem[] = [];
  const created: batch.Job[] = [];
  for (const cronJob of cronJobs.filter(({ spec }) => !spec.suspend)) {
    const { namespace, name = "" } = cronJob.metadata;
    const { metadata, spec } = cronJob.spec.jobTemplate;
    const annotations = { ...metadata?.annotations, [CRON_JOB_ANNOTATION]: name };
    const body = {
      metadata: { labels: metadata?.labels, annotations, name: `${name}-29000000` },
      spec,
    };
    try {
      const job = await trial.cluster.api.create<batch.Job>({ ...jobs, namespace }, body);
      trial.recorder.written.set(idOf(job), { ...jobs, namespace, name: job.metadata.name! });
      created.push(job);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      problems.push(...refusalProblems({ object: refOf(cronJob), status: error.status }));
    }
  }
  if (created.length === 0) return problems;
  const state = await trial.settle();
  const runs = state.objects.filter(({ metadata }) => metadata.annotations?.[CRON_JOB_ANNOTATION]);
  problems.push(...workloadProblems({ ...state, objects: runs }, absent));
  await deleteJobs(trial, created);
  return problems;
}
