/** @jsxImportSource preact */
// Summaries of the kinds that run pods.
import type * as apps from "../../../api/gen/apps/v1.ts";
import type * as batch from "../../../api/gen/batch/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { useList } from "../client/objects.ts";
import { podQuery, selectorText, useRevisions } from "../client/workloads.ts";
import { healthOf } from "../model/health.ts";
import { imagesOf, isControlledBy } from "../model/rollout.ts";
import { formatAge } from "../model/text.ts";
import {
  Badge,
  chips,
  type Field,
  keyValueChips,
  ObjectLink,
  objectLink,
  problemText,
  TableCard,
  timeAgo,
} from "../ui/parts.tsx";
import type { TabProps } from "../ui/tab.ts";
import { Containers } from "./containers.tsx";
import { Diagnosis } from "./diagnosis.tsx";
import { Pods } from "./pod-list.tsx";
import type { Summary } from "./summary-parts.ts";

type Workload = apps.Deployment | apps.StatefulSet | apps.DaemonSet | apps.ReplicaSet | batch.Job;

const Template = ({ of, owner }: { of: core.PodTemplateSpec | undefined; owner: KubeObject }) =>
  of?.spec ? <Containers spec={of.spec} namespace={owner.metadata.namespace} /> : null;

function Revisions({ kind, object }: TabProps) {
  const { value = [] } = useRevisions(kind, object);
  const recordKind = kind.id === "deployments.apps" ? "ReplicaSet" : "ControllerRevision";
  return (
    <TableCard
      title="Revisions"
      columns={["Revision", recordKind, "Created", "Images", "Reason for change"]}
      rows={value.map(({ number, record: { metadata }, images, changeCause }, i) => [
        i === 0 ? `${number} (current)` : number,
        objectLink(recordKind, metadata.name, metadata.namespace),
        timeAgo(metadata.creationTimestamp),
        chips(images),
        changeCause,
      ])}
    />
  );
}

function Sections({ kind, object }: TabProps<Workload>) {
  return (
    <>
      <Pods namespace={object.metadata.namespace} query={podQuery(kind, object)} />
      {kind.id !== "replicasets.apps" && kind.id !== "jobs.batch" && (
        <Revisions kind={kind} object={object} />
      )}
      <Template of={object.spec.template} owner={object} />
    </>
  );
}

const workload = <T extends Workload>(details: (object: T) => readonly Field[]): Summary<T> => ({
  Banner: Diagnosis,
  details: (object) => [
    ...details(object),
    ["Images", chips(imagesOf(object.spec.template))],
    ["Selector", <code>{selectorText(object.spec.selector)}</code>],
  ],
  Sections,
});

/** "3 desired, 2 ready" */
const formatCounts = (counts: Readonly<Record<string, number | undefined>>): string =>
  Object.entries(counts)
    .map(([name, value = 0]) => `${value} ${name}`)
    .join(", ");

const strategy = (of: { type?: string; rollingUpdate?: object } | undefined): Field => [
  "Update strategy",
  [`${of?.type} `, keyValueChips(of?.rollingUpdate)],
];

export const deployment = workload<apps.Deployment>(({ spec, status }) => [
  [
    "Replicas",
    formatCounts({
      desired: spec.replicas,
      ready: status?.readyReplicas,
      "up to date": status?.updatedReplicas,
      available: status?.availableReplicas,
    }),
  ],
  ["Rollout", spec.paused && <span class="busy">Paused</span>],
  strategy(spec.strategy),
]);

export const statefulSet = workload<apps.StatefulSet>(({ metadata, spec, status }) => [
  [
    "Replicas",
    formatCounts({
      desired: spec.replicas,
      ready: status?.readyReplicas,
      "up to date": status?.updatedReplicas,
    }),
  ],
  strategy(spec.updateStrategy),
  ["Service", objectLink("Service", spec.serviceName, metadata.namespace)],
  [
    "PVC templates",
    chips(
      spec.volumeClaimTemplates?.map(
        (claim) => `${claim.metadata.name} ${claim.spec?.resources?.requests?.storage}`,
      ),
    ),
  ],
]);

export const daemonSet = workload<apps.DaemonSet>(({ spec, status }) => [
  [
    "Pods",
    formatCounts({
      desired: status?.desiredNumberScheduled,
      ready: status?.numberReady,
      "up to date": status?.updatedNumberScheduled,
    }),
  ],
  strategy(spec.updateStrategy),
  ["Node selector", keyValueChips(spec.template.spec?.nodeSelector)],
]);

export const replicaSet = workload<apps.ReplicaSet>(({ spec, status }) => [
  [
    "Replicas",
    formatCounts({
      desired: spec.replicas,
      ready: status?.readyReplicas,
      available: status?.availableReplicas,
    }),
  ],
]);

/** How long a Job ran; undefined until it has completed. */
const durationOf = ({ status }: batch.Job): string | undefined =>
  status?.startTime &&
  status.completionTime &&
  formatAge(Date.parse(status.startTime), Date.parse(status.completionTime));

export const job = workload<batch.Job>((object) => {
  const { spec, status } = object;
  return [
    [
      "Pods",
      formatCounts({
        active: status?.active,
        succeeded: status?.succeeded,
        failed: status?.failed,
      }),
    ],
    ["Completions", spec.completions],
    ["Parallelism", spec.parallelism],
    ["Backoff limit", spec.backoffLimit],
    ["Started", timeAgo(status?.startTime)],
    ["Duration", durationOf(object)],
  ];
});

export const cronJob: Summary<batch.CronJob> = {
  Banner: Diagnosis,
  details: ({ spec, status }) => [
    ["Schedule", <code>{spec.schedule}</code>],
    ["Time zone", spec.timeZone],
    ["Concurrency policy", spec.concurrencyPolicy],
    ["Last scheduled", timeAgo(status?.lastScheduleTime) ?? "Never"],
    ["Last succeeded", timeAgo(status?.lastSuccessfulTime)],
    ["Images", chips(imagesOf(spec.jobTemplate.spec?.template))],
  ],
  Sections({ object }) {
    const { value, problem } = useList<batch.Job>("jobs.batch", object.metadata.namespace, {});
    const jobs = (value ?? []).filter((one) => isControlledBy(one, object));
    jobs.sort((a, b) => b.metadata.creationTimestamp!.localeCompare(a.metadata.creationTimestamp!));
    return (
      <>
        <TableCard
          title="Jobs"
          columns={["Name", "Status", "Created", "Duration"]}
          empty={problemText(problem) ?? (value && "No Jobs.")}
          rows={jobs.map((one) => [
            <ObjectLink to={{ apiGroup: "batch", kind: "Job", ...one.metadata }} />,
            <Badge of={healthOf("jobs.batch", one)} />,
            timeAgo(one.metadata.creationTimestamp),
            durationOf(one),
          ])}
        />
        <Template of={object.spec.jobTemplate.spec?.template} owner={object} />
      </>
    );
  },
};
