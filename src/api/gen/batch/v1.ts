// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";
import type * as schedulingV1 from "../scheduling/v1.ts";

export type CompletionMode = "NonIndexed" | "Indexed";

export type PodFailurePolicyAction = "FailJob" | "FailIndex" | "Ignore" | "Count";

export type PodFailurePolicyOnExitCodesOperator = "In" | "NotIn";

export type PodReplacementPolicy = "TerminatingOrFailed" | "Failed";

export type JobConditionType = "Suspended" | "Complete" | "Failed" | "FailureTarget" | "SuccessCriteriaMet" | (string & {});

export type ConcurrencyPolicy = "Allow" | "Forbid" | "Replace";

/** Runs pods until a number of them have succeeded, and retries those that fail. */
export interface Job {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state of the Job. */
  spec: JobSpec;
  /** The observed state of the Job, written by its controller. */
  status?: JobStatus;
}

/** A list of Job objects. */
export interface JobList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Job[];
}

/** Matches a failed pod by the exit codes of its containers. Code 0 is not considered. */
export interface PodFailurePolicyOnExitCodesRequirement {
  /** Looks only at this container. By default, at all, including init containers. */
  containerName?: string;
  /** In matches an exit code that is among values, and NotIn one that is not. Allowed values: In, NotIn. */
  operator: PodFailurePolicyOnExitCodesOperator;
  /** Up to 255 exit codes in ascending order. */
  values: number[];
}

/** Matches a failed pod by a condition. */
export interface PodFailurePolicyOnPodConditionsPattern {
  /** The condition's type, such as DisruptionTarget. */
  type: coreV1.PodConditionType;
  /** The condition's status; True by default. */
  status?: coreV1.ConditionStatus;
}

/** What a kind of pod failure means. Set either onExitCodes or onPodConditions. */
export interface PodFailurePolicyRule {
  /** FailJob ends the Job, FailIndex ends the pod's index, Ignore retries without counting toward backoffLimit, and Count counts as usual. Allowed values: Count, FailIndex, FailJob, Ignore. */
  action: PodFailurePolicyAction;
  /** Matches by exit code. */
  onExitCodes?: PodFailurePolicyOnExitCodesRequirement;
  /** Matches if one of these does. */
  onPodConditions?: PodFailurePolicyOnPodConditionsPattern[];
  /** Appears in the reason of the Job's Failed condition when this rule fails the Job. Needs the feature gate PodFailurePolicyName (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  name?: string;
}

/** Decides what a failed pod means for its Job. */
export interface PodFailurePolicy {
  /** Up to 20 rules; the first that matches applies. Other failures count as usual. */
  rules: PodFailurePolicyRule[];
}

/** Lets an Indexed Job succeed before all indexes have. */
export interface SuccessPolicy {
  /** Up to 20 rules; the Job succeeds when one is met. */
  rules: SuccessPolicyRule[];
}

/** A condition for success. Set one field or both. */
export interface SuccessPolicyRule {
  /** Indexes that must succeed, such as 0,2-4. */
  succeededIndexes?: string;
  /** How many indexes must succeed; with succeededIndexes, how many of those. */
  succeededCount?: number;
}

/** The desired state of a Job. */
export interface JobSpec {
  /** The maximum number of pods that run at the same time. 0 pauses the Job. Defaults to 1. */
  parallelism?: number;
  /** The number of pods that must succeed. Defaults to 1 if parallelism is unset too. Otherwise, it is required in an Indexed Job. In other Jobs without it, no more pods start once one has succeeded, and the Job completes when all have exited. It can be changed after creation only in an Indexed Job, together with parallelism. */
  completions?: number;
  /** The seconds that the Job may run, counted from its start time, before its pods are terminated and it fails with DeadlineExceeded. Resuming a suspended Job restarts the count. If unset, there is no deadline. */
  activeDeadlineSeconds?: number;
  /** Handles failures by exit code or pod condition. Needs restartPolicy Never. Immutable in a Job. */
  podFailurePolicy?: PodFailurePolicy;
  /** Lets an Indexed Job succeed early; its remaining pods are then stopped. Immutable in a Job. */
  successPolicy?: SuccessPolicy;
  /** The number of retries before the Job fails with BackoffLimitExceeded. Retries are delayed by an exponential backoff. Defaults to 6, or to 2147483647 if backoffLimitPerIndex is set. */
  backoffLimit?: number;
  /** Retries of each index of an Indexed Job before that index fails. Immutable in a Job. */
  backoffLimitPerIndex?: number;
  /** The Job fails when more indexes than this have. Needs backoffLimitPerIndex. */
  maxFailedIndexes?: number;
  /** Selects the pods that belong to the Job. The API server generates it unless manualSelector is true. Immutable in a Job. */
  selector?: metaV1.LabelSelector;
  /** If true, you set selector and the template's labels yourself, and must keep them from matching other pods. Defaults to false. */
  manualSelector?: boolean;
  /** The pod to create. Its restartPolicy must be Never or OnFailure. In a Job, only labels, annotations, scheduling constraints and, with a feature gate, resources can be changed after creation, and only while it is suspended. */
  template: coreV1.PodTemplateSpec;
  /** The seconds after the Job completes or fails at which it is deleted, with its pods. 0 deletes it at once. If unset, it is kept. */
  ttlSecondsAfterFinished?: number;
  /** NonIndexed counts any successful pod. Indexed gives each pod an index from 0 to completions - 1, in the variable JOB_COMPLETION_INDEX, and needs one success for each. Defaults to NonIndexed. Allowed values: Indexed, NonIndexed. Immutable in a Job. */
  completionMode?: CompletionMode;
  /** While true, the Job creates no pods, and its running pods are terminated. Defaults to false. */
  suspend?: boolean;
  /** TerminatingOrFailed replaces a pod as soon as it is being deleted. Failed waits until it has terminated. Defaults to Failed with a podFailurePolicy, and otherwise to TerminatingOrFailed. Allowed values: Failed, TerminatingOrFailed. */
  podReplacementPolicy?: PodReplacementPolicy;
  /** The controller that runs the Job. The built-in one, which is the default, skips a Job with any value but kubernetes.io/job-controller. Immutable in a Job. */
  managedBy?: string;
  /** Schedules the pods as a group. Needs the feature gate WorkloadWithJob (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  scheduling?: JobSchedulingConfiguration;
}

/** The progress of a Job. */
export interface JobStatus {
  /** Complete or Failed once the Job has ended; before that, possibly Suspended, FailureTarget or SuccessCriteriaMet. */
  conditions?: JobCondition[];
  /** When the Job was started or last resumed. */
  startTime?: string;
  /** When the Job succeeded. Not set if it failed. */
  completionTime?: string;
  /** Pending and running pods that are not being deleted. */
  active?: number;
  /** Pods that succeeded. */
  succeeded?: number;
  /** Pods that failed. */
  failed?: number;
  /** Pods that are being deleted and have not ended yet. */
  terminating?: number;
  /** The indexes that succeeded, such as 0,2-4. */
  completedIndexes?: string;
  /** The indexes that failed, with backoffLimitPerIndex. */
  failedIndexes?: string;
  /** Pods that have ended and are about to be added to succeeded or failed. */
  uncountedTerminatedPods?: UncountedTerminatedPods;
  /** Active pods that are ready. */
  ready?: number;
}

/** Ended pods that the Job controller has not counted yet. */
export interface UncountedTerminatedPods {
  /** UIDs of pods that succeeded. */
  succeeded?: string[];
  /** UIDs of pods that failed. */
  failed?: string[];
}

/** One aspect of a Job's state. */
export interface JobCondition {
  /** Complete, Failed, Suspended, FailureTarget or SuccessCriteriaMet. */
  type: JobConditionType;
  /** True, False or Unknown. */
  status: coreV1.ConditionStatus;
  /** When it was last checked. */
  lastProbeTime?: string;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** The Job that a CronJob creates. */
export interface JobTemplateSpec {
  /** Labels and annotations for each Job. */
  metadata?: metaV1.ObjectMeta;
  /** The spec of each Job. */
  spec?: JobSpec;
}

/** Creates Jobs on a repeating schedule. */
export interface CronJob {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The schedule, and the Job to create. */
  spec: CronJobSpec;
  /** The observed state of the CronJob, written by its controller. */
  status?: CronJobStatus;
}

/** A list of CronJob objects. */
export interface CronJobList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: CronJob[];
}

/** When Jobs are created, and what they run. */
export interface CronJobSpec {
  /** When Jobs are created, in cron format: minute, hour, day of month, month and day of week, such as "*\/5 * * * *", or a macro such as "@daily". */
  schedule: string;
  /** The IANA time zone of the schedule, such as Europe/Berlin. By default, that of the controller manager. */
  timeZone?: string;
  /** The seconds after its scheduled time within which a missed run can still start. Later, it is skipped. If unset, there is no deadline. */
  startingDeadlineSeconds?: number;
  /** What happens when a run is due while the previous Job is still running. Allow starts another Job, Forbid does not start one until that Job has finished, and Replace deletes that Job first. Allowed values: Allow, Forbid, Replace. Defaults to "Allow". */
  concurrencyPolicy?: ConcurrencyPolicy;
  /** While true, no new Jobs are created. Running ones continue. Defaults to false. */
  suspend?: boolean;
  /** The Job to create for each run. A change affects only later runs. */
  jobTemplate: JobTemplateSpec;
  /** The number of completed Jobs to keep. Older ones are deleted with their pods. Defaults to 3. */
  successfulJobsHistoryLimit?: number;
  /** The number of failed Jobs to keep. Older ones are deleted with their pods. Defaults to 1. */
  failedJobsHistoryLimit?: number;
}

/** The runs of a CronJob. */
export interface CronJobStatus {
  /** The Jobs that have not ended. */
  active?: coreV1.ObjectReference[];
  /** The scheduled time of the last Job that was created. */
  lastScheduleTime?: string;
  /** When a Job last succeeded. */
  lastSuccessfulTime?: string;
}

/** How the pods of a Job are scheduled as a group. */
export interface JobSchedulingConfiguration {
  /** Whether the pods are scheduled one by one or all at once. */
  schedulingPolicy?: schedulingV1.WorkloadPodGroupSchedulingPolicy;
  /** Where the group can be placed. */
  schedulingConstraints?: schedulingV1.WorkloadPodGroupSchedulingConstraints;
  /** Whether the pods are disrupted one by one or all at once. */
  disruptionMode?: schedulingV1.WorkloadPodGroupDisruptionMode;
  /** The ResourceClaims that the pods share. */
  resourceClaims?: schedulingV1.WorkloadPodGroupResourceClaim[];
}
