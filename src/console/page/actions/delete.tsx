/** @jsxImportSource preact */
// `kubectl delete`, for one object or for the marked rows of a list.
import { useState } from "preact/hooks";
import { type ApiError, sendJson } from "../client/api.ts";
import { type Kind, pathOf, titleOf } from "../model/kind.ts";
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
const remove = (kind: Kind, { namespace, name, uid }: Target): Promise<unknown> =>
  sendJson("DELETE", pathOf(kind, namespace, name), {
    apiVersion: "v1",
    kind: "DeleteOptions",
    propagationPolicy: "Background",
    preconditions: { uid },
  });

/**
 * Closing the dialog cancels the remaining deletions. Throws an Error that names each object that
 * was not deleted.
 */
async function removeAll(
  kind: Kind,
  targets: readonly Target[],
  signal: AbortSignal,
): Promise<void> {
  const failures: string[] = [];
  for (const target of targets) {
    signal.throwIfAborted();
    await remove(kind, target).catch(
      ({ code, message }: ApiError) => code === 404 || failures.push(`${target.name}: ${message}`),
    );
  }
  const summary =
    targets.length > 1 ? [`${failures.length} of ${targets.length} could not be deleted.`] : [];
  if (failures.length > 0) throw new Error([...summary, ...failures].join("\n"));
}

export function DeleteAll({
  kind,
  targets: initialTargets,
  close,
}: Pick<ActionProps, "kind" | "close"> & { targets: readonly Target[] }) {
  // Snapshot the targets when the dialog opens, so that live updates of the list cannot change what
  // is deleted.
  const [targets] = useState(initialTargets);
  const { namespace, name } = targets[0]!;
  const isOneNamespace = targets.every((target) => target.namespace === namespace);
  const object = { metadata: { name, ...(isOneNamespace && { namespace }) } };
  const subject = targets.length > 1 ? `${targets.length} ${titleOf(kind)}` : undefined;
  const run = (signal: AbortSignal) =>
    removeAll(kind, targets, signal).then(() => `Deleted ${subject ?? name}.`);
  return (
    <Confirm
      action={{ verb: "Delete", kind, object, close }}
      subject={subject}
      isDestructive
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
