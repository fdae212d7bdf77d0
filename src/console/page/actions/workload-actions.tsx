/** @jsxImportSource preact */
// `kubectl scale`, `rollout restart` and `create job --from=cronjob`.

import { useState } from "preact/hooks";
import type * as autoscaling from "../../../api/gen/autoscaling/v1.ts";
import type * as batch from "../../../api/gen/batch/v1.ts";
import { plural } from "../../../platform/plural.ts";
import { getJson } from "../client/api.ts";
import { useLoaded } from "../client/objects.ts";
import { outcomeOf, replicasWarning } from "../client/outcome.ts";
import { create, patch } from "../client/write.ts";
import { restartPatch } from "../model/rollout.ts";
import { Alert } from "../ui/parts.tsx";
import { linkTo } from "../ui/route.ts";
import { type ActionProps, objectPath, patchObject } from "./action.ts";
import { Confirm } from "./dialog.tsx";

/** The field has 32 bits. */
const MAX_REPLICAS = 2 ** 31 - 1;

export function Scale(action: ActionProps) {
  const path = `${objectPath(action)}/scale`;
  const { value: scale, problem } = useLoaded(
    (signal) => getJson<autoscaling.Scale>(path, { signal }),
    [action.object],
  );
  const { value: warning } = useLoaded(() => replicasWarning(action.kind, action.object), []);
  const [typed, setTyped] = useState<string>();
  const text = typed ?? (scale ? String(scale.spec?.replicas ?? 0) : "");
  const run = async () => {
    const { spec } = (await patch(
      path,
      { type: "merge", body: { spec: { replicas: Number(text) } } },
      { reviewed: scale, fields: ["spec.replicas"] },
    )) as autoscaling.Scale;
    return outcomeOf(action, `Set to ${plural(spec?.replicas ?? 0, "replica")}.`, {
      isScaled: true,
    });
  };
  return (
    <Confirm action={action} run={run}>
      <label class="field">
        Replicas
        <input
          type="number"
          min={0}
          max={MAX_REPLICAS}
          step={1}
          required
          value={text}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
      </label>
      {scale && (
        <p>
          It is now set to {scale.spec?.replicas ?? 0}. {warning}
        </p>
      )}
      <Alert of={problem} />
    </Confirm>
  );
}

export function Restart(action: ActionProps) {
  const run = () => patchObject(action, restartPatch(new Date()), "Restart started.");
  return (
    <Confirm action={action} run={run}>
      <p>All pods are replaced according to the update strategy.</p>
    </Confirm>
  );
}

export function Trigger(action: ActionProps<batch.CronJob>) {
  const { name, namespace, uid } = action.object.metadata;
  const { metadata: template, spec } = action.object.spec.jobTemplate;
  const run = async () => {
    const metadata = {
      generateName: `${name}-manual-`,
      labels: template?.labels,
      annotations: { "cronjob.kubernetes.io/instantiate": "manual", ...template?.annotations },
      // Omit blockOwnerDeletion, which would need a permission on cronjobs/finalizers.
      ownerReferences: [{ apiVersion: "batch/v1", kind: "CronJob", name, uid, controller: true }],
    };
    const job = await create(`/apis/batch/v1/namespaces/${namespace}/jobs`, {
      apiVersion: "batch/v1",
      kind: "Job",
      metadata,
      spec,
    });
    location.hash = linkTo("jobs.batch", namespace, job.metadata.name);
    return `Created Job ${job.metadata.name}.`;
  };
  return (
    <Confirm action={action} run={run}>
      <p>A Job is created now from the CronJob’s template. The schedule does not change.</p>
    </Confirm>
  );
}
