/** @jsxImportSource preact */
// The confirmation dialog that every action shows before it changes anything.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { cluster } from "../client/cluster.ts";
import { toast } from "../ui/open-work.ts";
import { Alert } from "../ui/parts.tsx";
import type { ActionProps } from "./action.ts";

interface Props {
  action: Pick<ActionProps, "verb" | "kind" | "close" | "refresh"> & {
    object: Pick<KubeObject, "metadata">;
  };
  /** What the title calls the objects, if there are several. */
  subject?: string | undefined;
  /** Resolves with a message for the user. The signal aborts when the dialog is closed. */
  run(signal: AbortSignal): Promise<string>;
  isSubmitDisabled?: boolean;
  isDestructive?: boolean;
  /** Shown while the action runs. */
  progress?: string | undefined;
  children: ComponentChildren;
}

export function Confirm({
  action: { verb, kind, object, close, refresh },
  subject,
  run,
  isSubmitDisabled,
  isDestructive,
  progress,
  children,
}: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [controller] = useState(() => new AbortController());
  const [isRunning, setRunning] = useState(false);
  const [problem, setProblem] = useState<Error>();
  useLayoutEffect(() => {
    dialog.current!.showModal();
    return () => controller.abort();
  }, []);
  const submit = async (event: Event) => {
    event.preventDefault();
    setProblem(undefined);
    setRunning(true);
    try {
      const message = await run(controller.signal);
      // Cancel came too late to stop the change.
      if (controller.signal.aborted) toast.set({ text: message });
      // Closing the dialog returns the focus to the button that opened it.
      else dialog.current!.close(message);
    } catch (error) {
      setProblem(error as Error);
      setRunning(false);
      refresh?.();
    }
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby="action"
      onClose={({ currentTarget }) => close(currentTarget.returnValue || undefined)}
    >
      <form onSubmit={submit}>
        <h2 id="action">
          {verb} {subject ?? `${kind.kind} ${object.metadata.name}`}
        </h2>
        <p>
          In cluster <strong>{cluster.name}</strong>
          {object.metadata.namespace && `, namespace ${object.metadata.namespace}`}
        </p>
        {children}
        <div class="verdict">
          {progress && isRunning && <p role="status">{progress}</p>}
          <Alert of={problem} />
          <div class="buttons">
            <button type="button" onClick={() => dialog.current!.close()}>
              Cancel
            </button>
            <button
              type="submit"
              class={isDestructive ? "danger" : "main"}
              disabled={isRunning || isSubmitDisabled}
            >
              {verb}
            </button>
          </div>
        </div>
      </form>
    </dialog>
  );
}
