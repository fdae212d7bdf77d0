/** @jsxImportSource preact */
// The buttons that change an object.
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { isSimulatedPod } from "../../../api/rules/simulated.ts";
import { hasLocalSession } from "../client/api.ts";
import { type Permission, type Permissions, usePermissions } from "../client/permissions.ts";
import { isFinished } from "../model/health.ts";
import type { Kind } from "../model/kind.ts";
import { keyLabel, useKeys } from "../ui/keys.ts";
import { lazy } from "../ui/lazy.tsx";
import { toast } from "../ui/open-work.ts";
import type { TabProps } from "../ui/tab.ts";
import { type ActionDialog, type ActionProps, patchObject } from "./action.ts";
import { Debug } from "./debug.tsx";
import { Delete } from "./delete.tsx";
import { Confirm } from "./dialog.tsx";
import { Forward } from "./forward.tsx";
import { Restart, Scale, Trigger } from "./workload-actions.tsx";

type Flag = "paused" | "suspend" | "unschedulable";

const isSet = (object: KubeObject, flag: Flag): boolean =>
  (object as { spec?: Record<Flag, unknown> }).spec?.[flag] === true;

export interface Action {
  verb: string;
  keys?: readonly string[];
  appliesTo(kind: Kind): boolean;
  requiredPermission: Permission;
  Dialog: ActionDialog;
  isVisible?(object: KubeObject): boolean;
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
  requiredPermission: patchPermission,
  disabledReason: (object: KubeObject) =>
    isSet(object, "paused") ? "The rollout is paused; resume it first." : undefined,
};

/** An action that sets or clears a flag of `spec`. */
function setFlagAction(
  id: string,
  flag: Flag,
  value: boolean,
  texts: { verb: string; effect: string; successMessage: string },
): Action {
  function Dialog(action: ActionProps) {
    const run = () =>
      patchObject(
        action,
        { type: "merge", body: { spec: { [flag]: value } } },
        texts.successMessage,
      );
    return (
      <Confirm action={action} run={run}>
        <p>{texts.effect}</p>
      </Confirm>
    );
  }
  return {
    verb: texts.verb,
    appliesTo: oneOf(id),
    requiredPermission: patchPermission,
    Dialog,
    isVisible: (object) => isSet(object, flag) !== value,
  };
}

const isFinishedPod = (object: KubeObject): boolean => isFinished(object as core.Pod);

const simulatedReason = (object: KubeObject): string | undefined =>
  isSimulatedPod(object as core.Pod) ? "The pod is simulated, so no container runs." : undefined;

/** The keyboard shortcuts follow k9s. */
export const deleteKeys = ["Control+d", "Delete"];

const actions: readonly Action[] = [
  {
    verb: "Scale",
    appliesTo: ({ subresources }) => subresources.includes("scale"),
    requiredPermission: { verb: "patch", subresource: "scale" },
    Dialog: Scale,
  },
  { verb: "Restart", ...rollout, Dialog: Restart },
  {
    verb: "Roll back",
    ...rollout,
    Dialog: lazy<ActionProps>(async () => (await import("./roll-back.tsx")).RollBack),
  },
  setFlagAction("deployments.apps", "paused", false, {
    verb: "Resume",
    effect: "Changes to the pod template are rolled out again.",
    successMessage: "Resumed.",
  }),
  {
    verb: "Trigger",
    appliesTo: oneOf("cronjobs.batch"),
    requiredPermission: { verb: "create", otherResource: { group: "batch", resource: "jobs" } },
    Dialog: Trigger,
  },
  setFlagAction("cronjobs.batch", "suspend", true, {
    verb: "Suspend",
    effect: "No new Jobs are scheduled. Running Jobs continue.",
    successMessage: "Suspended.",
  }),
  setFlagAction("cronjobs.batch", "suspend", false, {
    verb: "Resume",
    effect: "Jobs are scheduled again. A missed run may start at once.",
    successMessage: "Resumed.",
  }),
  setFlagAction("nodes", "unschedulable", true, {
    verb: "Cordon",
    effect: "No new pods are scheduled on the node. Its pods keep running.",
    successMessage: "Cordoned.",
  }),
  setFlagAction("nodes", "unschedulable", false, {
    verb: "Uncordon",
    effect: "New pods can be scheduled on the node again.",
    successMessage: "Uncordoned.",
  }),
  {
    verb: "Drain",
    appliesTo: oneOf("nodes"),
    requiredPermission: {
      verb: "create",
      subresource: "eviction",
      otherResource: { group: "", resource: "pods" },
    },
    Dialog: lazy<ActionProps>(async () => (await import("./drain.tsx")).Drain),
  },
  {
    verb: "Debug",
    appliesTo: oneOf("pods"),
    requiredPermission: { verb: "patch", subresource: "ephemeralcontainers" },
    Dialog: Debug,
    disabledReason: simulatedReason,
    isVisible: (object) => !isFinishedPod(object),
  },
  {
    verb: "Port forward",
    keys: ["F"],
    appliesTo: oneOf("pods", "services"),
    requiredPermission: {
      verb: "create",
      subresource: "portforward",
      otherResource: { group: "", resource: "pods" },
    },
    Dialog: Forward,
    isVisible: (object) => !isFinishedPod(object),
    disabledReason: (object) =>
      hasLocalSession()
        ? simulatedReason(object)
        : "Port forwarding needs the command kubun console.",
  },
  {
    verb: "Delete",
    keys: deleteKeys,
    appliesTo: ({ verbs }) => verbs.includes("delete"),
    requiredPermission: { verb: "delete" },
    Dialog: Delete,
  },
];

export const actionForKey = (kind: Kind, key: string): Action | undefined =>
  actions.find(({ keys, appliesTo }) => keys?.includes(key) && appliesTo(kind));

/** Shows the action's dialog, and afterwards its result. */
export function OpenActionDialog({
  action,
  close,
  kind,
  object,
}: TabProps & { action: Action; close(): void }) {
  // The dialog does not change while the user reads it, but only after a refusal.
  const [refusals, setRefusals] = useState(0);
  const reviewed = useMemo(() => object, [refusals]);
  const done = (text?: string) => {
    if (text) toast.set({ text });
    close();
  };
  return (
    <action.Dialog
      kind={kind}
      object={reviewed as never}
      verb={action.verb}
      close={done}
      refresh={() => setRefusals(refusals + 1)}
    />
  );
}

export const permissionsOfActions = (kind: Kind): Permission[] =>
  actions.filter(({ appliesTo }) => appliesTo(kind)).map((one) => one.requiredPermission);

const actionsOn = ({ kind, object }: TabProps): Action[] =>
  actions.filter(({ appliesTo, isVisible }) => appliesTo(kind) && (isVisible?.(object) ?? true));

export const whyDisabled = (
  action: Action,
  object: KubeObject,
  permissions: Permissions,
): string | undefined =>
  permissions.refusal(action.requiredPermission) ?? action.disabledReason?.(object);

export function ActionButtons({
  permissions,
  onSelect,
  ...props
}: TabProps & { permissions: Permissions; onSelect(action: Action): void }) {
  return (
    <>
      {actionsOn(props).map((action) => {
        const reason = whyDisabled(action, props.object, permissions);
        return (
          <button
            key={action.verb}
            type="button"
            class={action.verb === "Delete" ? "bad" : undefined}
            disabled={!permissions.isKnown || reason !== undefined}
            title={reason}
            data-key={action.keys && keyLabel(action.keys[0]!)}
            onClick={() => onSelect(action)}
          >
            {action.verb}
          </button>
        );
      })}
    </>
  );
}

/** A button for each action on the object. Their keys work while no dialog is open. */
export function Actions(props: TabProps) {
  const { kind, object } = props;
  const { namespace, name } = object.metadata;
  const permissions = usePermissions(kind, permissionsOfActions(kind), namespace, name);
  const [open, setOpen] = useState<Action>();
  // A key waits for the permissions, so that a quick one is not lost.
  const [pressed, setPressed] = useState<Action>();
  useKeys((key) => {
    const action = actionsOn(props).find(({ keys }) => keys?.includes(key));
    if (action) setPressed(action);
    return action !== undefined;
  });
  useLayoutEffect(() => {
    if (!pressed || !permissions.isKnown) return;
    const text = whyDisabled(pressed, object, permissions);
    if (text) toast.set({ text });
    else setOpen(pressed);
    setPressed(undefined);
  }, [pressed, permissions.isKnown]);
  return (
    <div class="actions">
      <ActionButtons {...props} permissions={permissions} onSelect={setOpen} />
      {open && <OpenActionDialog {...props} action={open} close={() => setOpen(undefined)} />}
    </div>
  );
}
