/** @jsxImportSource preact */
// The actions of a list's row: a menu of all actions, or the dialog of the one that a shortcut key
// selected.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { useObject } from "../client/objects.ts";
import { type Permissions, usePermissions } from "../client/permissions.ts";
import type { Row } from "../model/cells.ts";
import type { Kind } from "../model/kind.ts";
import { keyLabel, keyName } from "../ui/keys.ts";
import { toast } from "../ui/open-work.ts";
import {
  type Action,
  ActionButtons,
  OpenActionDialog,
  permissionsOfActions,
  whyDisabled,
} from "./actions.tsx";
import { permissionsOfShortcuts, shortcutsOf } from "./shortcuts.ts";

interface Props {
  kind: Kind;
  row: Row;
  action: Action | undefined;
  close(): void;
}

function Menu({
  kind,
  row,
  object,
  permissions,
  onSelect,
  close,
}: Omit<Props, "action"> & {
  object: KubeObject;
  permissions: Permissions;
  onSelect(action: Action): void;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current!.showModal(), []);
  const shortcuts = shortcutsOf(kind, row.namespace, row.name);
  const onKeyDown = (event: KeyboardEvent) => {
    const entries = [...dialog.current!.querySelectorAll<HTMLElement>("[data-key]")];
    const entry = entries.find(({ dataset }) => dataset.key === keyLabel(keyName(event)));
    if (!entry || event.metaKey || event.altKey) return;
    event.preventDefault();
    entry.click();
  };
  return (
    <dialog
      ref={dialog}
      class="row-menu"
      aria-labelledby="row-menu"
      onClose={close}
      onKeyDown={onKeyDown}
    >
      <h2 id="row-menu">{row.name}</h2>
      {shortcuts.map(({ key, title, link, permission }) =>
        permissions.refusal(permission) ? (
          <button key={key} type="button" disabled title={permissions.refusal(permission)}>
            {title}
          </button>
        ) : (
          <a key={key} class="button" href={link} data-key={keyLabel(key)}>
            {title}
          </a>
        ),
      )}
      <ActionButtons kind={kind} object={object} permissions={permissions} onSelect={onSelect} />
      <button type="button" onClick={close}>
        Cancel
      </button>
    </dialog>
  );
}

export function RowActions({ kind, row, action: initialAction, close }: Props) {
  // Actions need the full object, but a row holds only the table's cells.
  const { object, problem } = useObject(kind, row.namespace, row.name);
  const needed = [...permissionsOfShortcuts(kind), ...permissionsOfActions(kind)];
  const permissions = usePermissions(kind, needed, row.namespace, row.name);
  const [action, setAction] = useState(initialAction);
  const disabledReason = object
    ? action && whyDisabled(action, object, permissions)
    : problem?.message;
  useLayoutEffect(() => {
    if (!disabledReason) return;
    toast.set({ text: disabledReason });
    close();
  }, [disabledReason]);
  if (!object || !permissions.isKnown || disabledReason) return null;
  return action ? (
    <OpenActionDialog kind={kind} object={object} action={action} close={close} />
  ) : (
    <Menu
      kind={kind}
      row={row}
      object={object}
      permissions={permissions}
      onSelect={setAction}
      close={close}
    />
  );
}
