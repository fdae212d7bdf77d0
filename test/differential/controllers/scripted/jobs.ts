// Jobs that are deleted or suspended at unusual moments.
import { HOLD, runningPod, template } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const JOB = "batch/v1/Job";
const POD = "v1/Pod";

const hasPods = (count: number) => (view: View) => view.all(POD).length === count;
const is = (type: string) => (view: View) =>
  view.get(JOB, "web")?.status?.conditions?.some((c) => c.type === type && c.status === "True");

const createJob = (t: Script, spec: object, metadata: object = {}): Promise<void> =>
  t.create(JOB, "web", {
    metadata,
    spec: { template: template({ restartPolicy: "Never" }), ...spec },
  });

const adopting = { manualSelector: true, selector: { matchLabels: { app: "web" } } };
const indexed = { completionMode: "Indexed", completions: 2, parallelism: 2 };

async function addPod(t: Script, name: string, status: object): Promise<void> {
  await t.create(POD, name, template({ restartPolicy: "Never" }));
  await t.setStatus(POD, name, status);
}

export const jobs: Suite = {
  name: "jobs",
  controllers: ["job-controller", "garbage-collector-controller"],
  kinds: [JOB, POD],
  scripts: {
    async "a Job with backoffLimitPerIndex is deleted in the foreground"(t) {
      await createJob(t, { ...indexed, backoffLimitPerIndex: 1 });
      await t.compare("it runs", hasPods(2));
      await t.patchAll(POD, { status: { phase: "Failed" } }, "status");
      await t.until("it waits", (view) => !view.get(JOB, "web")?.status?.active);
      const failure = t.fail("garbage-collector-controller", { resources: ["pods"] });
      await t.delete(JOB, "web", { propagationPolicy: "Foreground" });
      await failure.end();
      await t.until("it is gone", (view) => !view.get(JOB, "web") && hasPods(0)(view));
    },
    async "a work queue is suspended after a success"(t) {
      await addPod(t, "a", { phase: "Succeeded" });
      await addPod(t, "b", runningPod);
      await createJob(t, { ...adopting, parallelism: 2 });
      await t.compare("one is counted", (view) => view.get(JOB, "web")?.status?.succeeded);
      await t.patch(JOB, "web", { spec: { suspend: true } });
      await t.compare("it is complete", is("Complete"));
    },
    async "a suspended Job needs no completions"(t) {
      await createJob(t, { completions: 0, suspend: true });
      await t.compare("it is complete", is("Complete"));
    },
    async "a Job that is being deleted passes its deadline"(t) {
      await createJob(t, {}, { finalizers: [HOLD] });
      await t.compare("it runs", hasPods(1));
      await t.delete(JOB, "web", { propagationPolicy: "Background" });
      await t.patch(JOB, "web", { spec: { activeDeadlineSeconds: 12 } });
      await t.compare("it fails", is("Failed"));
    },
    async "the deadline passes while the status cannot be written"(t) {
      await createJob(t, {});
      await t.compare("it runs", hasPods(1));
      const failure = t.fail("job-controller", { resources: ["jobs/status"] });
      await t.patch(JOB, "web", { spec: { activeDeadlineSeconds: 1 } });
      await t.compare("the pod is stopped", (view) => view.all(POD)[0]?.metadata.deletionTimestamp);
      await failure.end();
      await t.until("it fails", is("Failed"));
    },
    async "a failed Job's pod cannot be deleted"(t) {
      await createJob(t, {});
      await t.compare("it runs", hasPods(1));
      const failure = t.fail("job-controller", { verbs: ["delete"] });
      await t.patch(JOB, "web", { spec: { activeDeadlineSeconds: 1 } });
      await t.until("refused", (view) => view.hasEvent("FailedDelete"));
      await failure.end();
      await t.compare("it fails", is("Failed"));
    },
    async "a pod is released, and the Job is orphaned"(t) {
      await addPod(t, "a", runningPod);
      await createJob(t, adopting);
      await t.compare("adopted", (view) => view.get(JOB, "web")?.status?.ready);
      await t.patch(POD, "a", { metadata: { labels: null } });
      await t.compare("replaced", hasPods(2));
      await t.delete(JOB, "web", { propagationPolicy: "Orphan" });
      await t.compare("gone", (view) => !view.get(JOB, "web"));
    },
  },
};
