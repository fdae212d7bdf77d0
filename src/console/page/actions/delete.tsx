/** @jsxImportSource preact */
// `kubectl delete`, for one object or for the marked rows of a list.
import { useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import type { ApiError } from "../client/api.ts";
import { pendingChanges } from "../client/outcome.ts";
import { write } from "../client/write.ts";
import { type Kind, pathOf, titleOf } from "../model/kind.ts";
import { toast } from "../ui/open-work.ts";
import type { ActionProps } from "./action.ts";
import { Confirm } from "./dialog.tsx";

interface Target {
  namespace?: string | undefined;
  name?: string | undefined;
  uid?: string | undefined;
}

const deletionEffects: Readonly<Record<string, string>> = {
  namespaces: "Every object in the namespace is deleted with it.",
  "customresourcedefinitions.apiextensions.k8s.io": "Every object of this kind is deleted with it.",
  persistentvolumeclaims: "If its volume’s reclaim policy is Delete, the data is deleted too.",
};

/**
 * The UID precondition protects a recreated object of the same name. Without propagationPolicy, a
 * Job's pods would be orphaned.
 */
const remove = (kind: Kind, { namespace, name, uid }: Target): Promise<KubeObject> =>
  write({
    method: "DELETE",
    path: pathOf(kind, namespace, name),
    reviewed: { metadata: { uid } },
    body: () => ({
      apiVersion: "v1",
      kind: "DeleteOptions",
      propagationPolicy: "Background",
      preconditions: { uid },
    }),
  });

/**
 * Returns a sentence for each object that still exists. Closing the dialog cancels the remaining
 * deletions, and says how far they got. Throws an Error that names each object whose deletion was refused.
 */
async function removeAll(
  kind: Kind,
  targets: readonly Target[],
  signal: AbortSignal,
  onProgress: (count: number) => void,
): Promise<string[]> {
  const [terminating, failures]: [KubeObject[], string[]] = [[], []];
  for (const [i, target] of targets.entries()) {
    if (signal.aborted) {
      const count = `${i - failures.length} of ${targets.length} ${titleOf(kind)}`;
      toast.set({ text: `Stopped. The deletion of ${count} was already accepted.` });
      throw signal.reason;
    }
    onProgress(i + 1);
    await remove(kind, target).then(
      (response) => response.metadata?.deletionTimestamp && terminating.push(response),
      ({ code, message }: ApiError) => code === 404 || failures.push(`${target.name}: ${message}`),
    );
  }
  const summary =
    targets.length > 1 ? [`${failures.length} of ${targets.length} could not be deleted.`] : [];
  if (failures.length > 0) throw new Error([...summary, ...failures].join("\n"));
  return pendingChanges(kind, terminating);
}

export function DeleteAll({
  kind,
  targets: initialTargets,
  close,
}: Pick<ActionProps, "kind" | "close"> & { targets: readonly Target[] }) {
  // Snapshot the targets when the dialog opens, so that live updates of the list cannot change what
  // is deleted.
  const [targets] = useState(initialTargets);
  const [count, setCount] = useState(0);
  const { namespace, name } = targets[0]!;
  const isOneNamespace = targets.every((target) => target.namespace === namespace);
  const object = { metadata: { name, ...(isOneNamespace && { namespace }) } };
  const subject = targets.length > 1 ? `${targets.length} ${titleOf(kind)}` : undefined;
  const run = async (signal: AbortSignal) => {
    const pending = await removeAll(kind, targets, signal, setCount);
    if (pending.length === 0) return `Deleted ${subject ?? name}.`;
    const what = subject ? `${pending.length} of ${subject}` : name;
    return `Still deleting ${what}. ${[...new Set(pending)].join(" ")}`;
  };
  return (
    <Confirm
      action={{ verb: "Delete", kind, object, close }}
      subject={subject}
      isDestructive
      progress={subject && `Deleting ${count} of ${subject} …`}
      run={run}
    >
      {subject && (
        <p class="names">
          {targets
            .map((one) => (isOneNamespace ? one.name : `${one.namespace}/${one.name}`))
            .join("\n")}
        </p>
      )}
      <p>
        {deletionEffects[kind.id] ??
          `Objects that ${subject ? "they own" : "it owns"} are deleted too.`}{" "}
        This cannot be undone.
      </p>
    </Confirm>
  );
}

export const Delete = ({ kind, object, close }: ActionProps) => (
  <DeleteAll kind={kind} targets={[object.metadata]} close={close} />
);
