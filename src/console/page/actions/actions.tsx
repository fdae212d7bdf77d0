/** @jsxImportSource preact */
// The buttons that change an object.
import { useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { sendJson } from "../client/api.ts";
import { type Permission, usePermissions } from "../client/permissions.ts";
import type { Kind } from "../model/kind.ts";
import type { TabProps } from "../ui/tab.ts";
import { type ActionDialog, type ActionProps, objectPath, patch } from "./action.ts";
import { Confirm } from "./dialog.tsx";
import { Drain } from "./drain.tsx";
import { Restart, RollBack, Scale, Trigger } from "./workload-actions.tsx";

type Flag = "paused" | "suspend" | "unschedulable";

const isSet = (object: KubeObject, flag: Flag): boolean => (object as { spec?: Record<Flag, unknown> }).spec?.[flag] === true;

interface Action {
  verb: string;
  appliesTo(kind: Kind): boolean;
  needs: Permission;
  Dialog: ActionDialog;
  isOffered?(object: KubeObject): boolean;
  /** Returns why the action is currently disabled, if it is. */
  disabledReason?(object: KubeObject): string | undefined;
}

const patchPermission: Permission = { verb: "patch" };

const oneOf =
  (...ids: string[]) =>
  ({ id }: Kind) =>
    ids.includes(id);

const rollout = {
  appliesTo: oneOf("deployments.apps", "statefulsets.apps", "daemonsets.apps"),
  needs: patchPermission,
  disabledReason: (object: KubeObject) => (isSet(object, "paused") ? "The rollout is paused; resume it first." : undefined),
};

/** An action that sets or clears a flag of `spec`. */
function setFlagAction(id: string, flag: Flag, value: boolean, texts: { verb: string; effect: string; done: string }): Action {
  function Dialog(action: ActionProps) {
    const run = () => patch(objectPath(action), { type: "merge", body: { spec: { [flag]: value } } }).then(() => texts.done);
    return (
      <Confirm action={action} run={run}>
        <p>{texts.effect}</p>
      </Confirm>
    );
  }
  return { verb: texts.verb, appliesTo: oneOf(id), needs: patchPermission, Dialog, isOffered: (object) => isSet(object, flag) !== value };
}

const deletionEffects: Readonly<Record<string, string>> = {
  namespaces: "Every object in the namespace is deleted with it.",
  "customresourcedefinitions.apiextensions.k8s.io": "Every object of this kind is deleted with it.",
  persistentvolumeclaims: "If its volume’s reclaim policy is Delete, the data is deleted too.",
};

function Delete(action: ActionProps) {
  // The UID protects an object that has replaced this one. Without a policy, a Job's pods would be orphaned.
  const options = {
    apiVersion: "v1",
    kind: "DeleteOptions",
    propagationPolicy: "Background",
    preconditions: { uid: action.object.metadata.uid },
  };
  return (
    <Confirm action={action} isDestructive run={() => sendJson("DELETE", objectPath(action), options).then(() => "")}>
      <p>{deletionEffects[action.kind.id] ?? "Objects that it owns are deleted with it."} This cannot be undone.</p>
    </Confirm>
  );
}

const actions: readonly Action[] = [
  {
    verb: "Scale",
    appliesTo: ({ subresources }) => subresources.includes("scale"),
    needs: { verb: "patch", subresource: "scale" },
    Dialog: Scale,
  },
  { verb: "Restart", ...rollout, Dialog: Restart },
  { verb: "Roll back", ...rollout, Dialog: RollBack },
  setFlagAction("deployments.apps", "paused", false, {
    verb: "Resume",
    effect: "Changes to the pod template are rolled out again.",
    done: "Resumed.",
  }),
  {
    verb: "Trigger",
    appliesTo: oneOf("cronjobs.batch"),
    needs: { verb: "create", on: { group: "batch", resource: "jobs" } },
    Dialog: Trigger,
  },
  setFlagAction("cronjobs.batch", "suspend", true, {
    verb: "Suspend",
    effect: "No new Jobs are scheduled. Running Jobs continue.",
    done: "Suspended.",
  }),
  setFlagAction("cronjobs.batch", "suspend", false, {
    verb: "Resume",
    effect: "Jobs are scheduled again. A missed run may start at once.",
    done: "Resumed.",
  }),
  setFlagAction("nodes", "unschedulable", true, {
    verb: "Cordon",
    effect: "No new pods are scheduled on the node. Its pods keep running.",
    done: "Cordoned.",
  }),
  setFlagAction("nodes", "unschedulable", false, {
    verb: "Uncordon",
    effect: "New pods can be scheduled on the node again.",
    done: "Uncordoned.",
  }),
  {
    verb: "Drain",
    appliesTo: oneOf("nodes"),
    needs: { verb: "create", subresource: "eviction", on: { group: "", resource: "pods" } },
    Dialog: Drain,
  },
  { verb: "Delete", appliesTo: ({ verbs }) => verbs.includes("delete"), needs: { verb: "delete" }, Dialog: Delete },
];

export function Actions({ kind, object, report }: TabProps & { report(message: string | undefined): void }) {
  const applicable = actions.filter(({ appliesTo }) => appliesTo(kind));
  const forbidden = usePermissions(
    kind,
    applicable.map(({ needs }) => needs),
    object.metadata.namespace,
    object.metadata.name,
  );
  const [open, setOpen] = useState<Action>();
  const close = (message?: string) => {
    setOpen(undefined);
    report(message);
  };
  return (
    <div class="actions">
      {applicable
        .filter(({ isOffered }) => isOffered?.(object) ?? true)
        .map((action) => {
          const disabledReason = forbidden(action.needs) ?? action.disabledReason?.(object);
          return (
            <button
              key={action.verb}
              type="button"
              class={action.verb === "Delete" ? "bad" : undefined}
              disabled={disabledReason !== undefined}
              title={disabledReason}
              onClick={() => setOpen(action)}
            >
              {action.verb}
            </button>
          );
        })}
      {open && <open.Dialog kind={kind} object={object as never} verb={open.verb} close={close} />}
    </div>
  );
}
