import { SCOPE } from "../scenario.ts";
import { finishedJob, LONG_AGO, template } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const CRON_JOBS = "cronjob-controller";
const JOB_TTL = "ttl-after-finished-controller";
const CRON = "batch/v1/CronJob";
const JOB = "batch/v1/Job";

const jobSpec = { template: template({ restartPolicy: "Never" }) };
const jobs = (count: number) => (view: View) => view.all(JOB).length === count;

/** A suspended CronJob that has missed its yearly run. */
async function addCronJob(t: Script, spec: object = {}): Promise<void> {
  await t.create(CRON, "tick", {
    spec: {
      schedule: "0 0 1 1 *",
      suspend: true,
      jobTemplate: { metadata: { labels: { a: "b" }, annotations: { c: "d" } }, spec: jobSpec },
      ...spec,
    },
  });
  await t.setStatus(CRON, "tick", { lastScheduleTime: LONG_AGO });
}

const resume = (t: Script): Promise<void> => t.patch(CRON, "tick", { spec: { suspend: false } });

/** Adds a Job of an earlier run. Without a status, it is the active one. */
async function addJob(t: Script, name: string, status?: object): Promise<void> {
  await t.create(JOB, name, { spec: jobSpec });
  if (status) await t.setStatus(JOB, name, status);
  const active = (view: View): object[] => [
    { kind: "Job", namespace: SCOPE, name, uid: view.get(JOB, name)!.metadata.uid },
  ];
  if (!status)
    await t.patch(CRON, "tick", (view) => ({ status: { active: active(view) } }), "status");
  await t.patch(JOB, name, (view) => {
    const { uid } = view.get(CRON, "tick")!.metadata;
    const owner = { apiVersion: "batch/v1", kind: "CronJob", name: "tick", uid, controller: true };
    return { metadata: { ownerReferences: [owner] } };
  });
}

export const schedules: Suite = {
  name: "CronJobs and finished Jobs",
  controllers: [CRON_JOBS, JOB_TTL],
  kinds: [CRON, JOB],
  scripts: {
    async "a missed run starts, and completes"(t) {
      await addCronJob(t, { timeZone: "Asia/Kolkata" });
      await resume(t);
      await t.compare("it has started", jobs(1));
      await t.patchAll(JOB, { status: finishedJob("Complete", LONG_AGO) }, "status");
      await t.compare("it has completed", (view) => view.hasEvent("SawCompletedJob"));
    },
    async "many runs were missed"(t) {
      await addCronJob(t, { schedule: "0 0 1,15 * *" });
      await resume(t);
      await t.compare("the last one starts", jobs(1));
    },
    async "a schedule never fires"(t) {
      await addCronJob(t, { schedule: "0 0 31 2 *" });
      await resume(t);
      await t.compare("it is reported", (view) => view.hasEvent("InvalidSchedule"));
    },
    async "the schedule changes"(t) {
      await addCronJob(t, { schedule: "0 0 29 2 *" });
      const year = new Date().getUTCFullYear();
      const lastLeapYear = year - (Date.now() > Date.UTC(year, 1, 29) ? year % 4 : year % 4 || 4);
      await t.setStatus(CRON, "tick", { lastScheduleTime: `${lastLeapYear}-02-29T00:00:00Z` });
      await resume(t);
      await t.compare("nothing is due", jobs(0));
      await t.patch(CRON, "tick", { spec: { schedule: "0 0 1 * *" } });
      await t.compare("no past time of the new one runs", jobs(0));
    },
    async "Forbid waits for the active Job"(t) {
      await addCronJob(t, { concurrencyPolicy: "Forbid" });
      await addJob(t, "running");
      await resume(t);
      await t.compare("it waits", (view) => view.hasEvent("JobAlreadyActive"));
      await t.delete(JOB, "running", { propagationPolicy: "Background" });
      await t.compare("it starts", (view) => view.hasEvent("SuccessfulCreate"));
    },
    async "Replace cannot delete the active Job"(t) {
      await addCronJob(t, { concurrencyPolicy: "Replace" });
      await addJob(t, "running");
      const failure = t.fail(CRON_JOBS, { verbs: ["delete"] });
      await resume(t);
      await t.compare("it is reported", (view) => view.hasEvent("FailedDelete"));
      await failure.end();
      await t.compare("it is replaced", (view) => view.hasEvent("SuccessfulCreate"));
    },
    async "an old Job cannot be deleted"(t) {
      await addCronJob(t, { successfulJobsHistoryLimit: 1 });
      t.fail(CRON_JOBS, { verbs: ["delete"], names: ["first"], namespaces: [SCOPE] });
      for (const [i, name] of ["first", "second", "third"].entries())
        await addJob(t, name, finishedJob("Complete", `202${i}-01-01T00:00:00Z`));
      await resume(t);
      await t.compare("the next run starts", (view) => view.hasEvent("SuccessfulCreate"));
    },
    async "a Job cannot be created"(t) {
      await addCronJob(t);
      await addJob(t, "running");
      const failure = t.fail(CRON_JOBS, { verbs: ["create"], resources: ["jobs"] });
      await resume(t);
      await failure.hit();
      await t.setStatus(JOB, "running", finishedJob("Failed", LONG_AGO));
      await t.compare("the status is kept up", (view) => !view.get(CRON, "tick")?.status?.active);
      await failure.end();
      await t.compare("it is retried", jobs(2));
    },
    async "finished Jobs expire"(t) {
      const failure = t.fail(JOB_TTL, {});
      for (const [name, ttlSecondsAfterFinished] of Object.entries({
        old: 60,
        kept: 2 ** 31 - 1,
      })) {
        await t.create(JOB, name, { spec: { ...jobSpec, ttlSecondsAfterFinished } });
        await t.setStatus(JOB, name, finishedJob("Failed", LONG_AGO));
      }
      await failure.end();
      await t.compare("it is deleted", (view) => view.get(JOB, "old")?.metadata.deletionTimestamp);
    },
  },
};
