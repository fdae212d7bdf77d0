/** @jsxImportSource preact */
// `kubectl drain --ignore-daemonsets`: cordons a node, evicts its pods, and waits until they are
// gone.

import { useState } from "preact/hooks";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { plural } from "../../../platform/plural.ts";
import { type ApiError, getJson, isOutage, pause } from "../client/api.ts";
import { list, useLoaded } from "../client/objects.ts";
import { create, patch } from "../client/write.ts";
import { type DrainOptions, drainStep } from "../model/drain-plan.ts";
import { pendingOf } from "../model/pending.ts";
import { Alert, Table } from "../ui/parts.tsx";
import { type ActionProps, objectPath } from "./action.ts";
import { Confirm } from "./dialog.tsx";

/** Milliseconds; the same intervals as kubectl's. */
const EVICTION_RETRY = 5000;
const DELETION_POLL = 1000;

/** 429 means that a PodDisruptionBudget blocks the eviction. */
const isRetried = (error: ApiError): boolean => error.code === 429 || isOutage(error);

const nameOf = ({ metadata }: KubeObject): string => `${metadata.namespace}/${metadata.name}`;

interface NodePods {
  pods: core.Pod[];
  daemonSets: Set<string>;
}

async function listNodePods(node: string, signal: AbortSignal): Promise<NodePods> {
  const [pods, daemonSets] = await Promise.all([
    list<core.Pod>("/api/v1/pods", { fieldSelector: `spec.nodeName=${node}` }, signal),
    list<KubeObject>("/apis/apps/v1/daemonsets", {}, signal),
  ]);
  return { pods, daemonSets: new Set(daemonSets.map(nameOf)) };
}

/** Resolves when the pod is gone. The UID in the eviction makes it safe to repeat. */
async function evict(
  { metadata: { namespace, name, uid } }: core.Pod,
  report: (state: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
  /** Says why the pod still exists, or returns false if it is gone. */
  const podState = () =>
    getJson<KubeObject>(path, { signal }).then(
      (pod) =>
        pod.metadata.uid === uid && `Waiting for ${pendingOf("pods", pod) ?? "its deletion"}`,
      (error: ApiError) =>
        error.code !== 404 && (isRetried(error) ? error.message : Promise.reject(error)),
    );
  // The UID precondition avoids evicting a StatefulSet's replacement pod, which has the same name
  // and may be on another node.
  const eviction = {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { namespace, name },
    deleteOptions: { preconditions: { uid } },
  };
  for (;;) {
    const rejection = await create(`${path}/eviction`, eviction, signal).then(
      () => undefined,
      (error: ApiError) => error,
    );
    if (!rejection || !(await podState())) break;
    if (!isRetried(rejection))
      throw new Error(`Failed to evict ${namespace}/${name}: ${rejection.message}`);
    // The cause names the PodDisruptionBudget.
    report(`Retrying: ${rejection.causes[0]?.message ?? rejection.message}`);
    await pause(EVICTION_RETRY);
  }
  for (let state = await podState(); state; state = await podState()) {
    report(state);
    await pause(DELETION_POLL);
  }
  report("Evicted");
}

export function Drain(action: ActionProps) {
  const node = action.object.metadata.name!;
  const { value: preview, problem } = useLoaded((signal) => listNodePods(node, signal), [node]);
  const [latest, setLatest] = useState<NodePods>();
  const [options, setOptions] = useState<DrainOptions>({ force: false, deleteEmptyDirData: false });
  const [progress, setProgress] = useState<Readonly<Record<string, string>>>({});
  const planOf = ({ pods, daemonSets }: NodePods) =>
    pods.map((pod) => ({ pod, step: drainStep(pod, daemonSets, options) }));
  const nodePods = latest ?? preview;
  const plan = nodePods ? planOf(nodePods) : [];

  const run = async (signal: AbortSignal) => {
    await patch(
      objectPath(action),
      { type: "merge", body: { spec: { unschedulable: true } } },
      { reviewed: action.object },
    );
    // Pods may have arrived since the dialog was opened.
    const current = await listNodePods(node, signal);
    setLatest(current);
    const { block = [], evict: toEvict = [] } = Object.groupBy(
      planOf(current),
      ({ step }) => step.action,
    );
    if (block.length > 0)
      throw new Error("The node is cordoned, but a pod that has just arrived blocks the drain.");
    const results = await Promise.allSettled(
      toEvict.map(({ pod }) =>
        evict(
          pod,
          (state) => setProgress((before) => ({ ...before, [nameOf(pod)]: state })),
          signal,
        ),
      ),
    );
    const failures = results.flatMap((result) =>
      result.status === "rejected" ? [(result.reason as Error).message] : [],
    );
    if (failures.length > 0) throw new Error(failures.join("\n"));
    return `Drained: ${plural(toEvict.length, "pod")} evicted.`;
  };
  const option = (name: keyof DrainOptions, text: string) => (
    <label>
      <input
        type="checkbox"
        name={name}
        checked={options[name]}
        onChange={({ currentTarget: { checked } }) =>
          setOptions((before) => ({ ...before, [name]: checked }))
        }
      />
      {text}
    </label>
  );
  return (
    <Confirm
      action={action}
      run={run}
      isDestructive
      isSubmitDisabled={!nodePods || plan.some(({ step }) => step.action === "block")}
    >
      <p>
        The node is cordoned and its pods are evicted, respecting PodDisruptionBudgets. Cancel stops
        the drain and leaves the node cordoned.
      </p>
      <div class="options">
        {option("force", "Also evict pods without a controller, which are not recreated")}
        {option(
          "deleteEmptyDirData",
          "Also evict pods with emptyDir volumes, whose data is deleted",
        )}
      </div>
      <Alert of={problem} />
      {nodePods && (
        <Table
          label="Pods on the node"
          columns={["Pod", "Details"]}
          empty="The node has no pods."
          rows={plan.map(({ pod, step }) => [
            nameOf(pod),
            step.action === "evict" ? (
              (progress[nameOf(pod)] ?? "Will be evicted")
            ) : (
              <span class={step.action === "block" ? "bad" : "soft"}>
                {step.action === "block" ? "Blocks the drain" : "Stays"}: {step.reason}
              </span>
            ),
          ])}
        />
      )}
    </Confirm>
  );
}
