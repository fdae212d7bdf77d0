/** @jsxImportSource preact */
// The buttons that act on the whole cluster.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { useSharedState } from "../../console/page/client/shared.ts";
import { useNow } from "../../console/page/ui/now.ts";
import { isBusy, resetCluster, runOperation, worker } from "./lifecycle.ts";

export const HOME_ROUTE = "playground";
export const HOME_LINK = `#/${HOME_ROUTE}`;

interface OperationButtonProps {
  operation(): Promise<unknown>;
  /** The accessible name, if the text alone is ambiguous. */
  label?: string;
  isPrimary?: boolean;
  children: ComponentChildren;
}

/** A button that is disabled while any operation is in progress. */
export function OperationButton({ operation, label, isPrimary, children }: OperationButtonProps) {
  const disabled = useSharedState(isBusy);
  return (
    <button
      type="button"
      class={isPrimary ? "main" : undefined}
      aria-label={label}
      disabled={disabled}
      onClick={() => runOperation(operation)}
    >
      {children}
    </button>
  );
}

export const advanceMinutes = (minutes: number): Promise<void> =>
  worker.run("advanceClock", minutes * 60_000);

function ResetDialog({ onClose }: { onClose(): void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current!.showModal(), []);
  const reset = (event: Event): void => {
    event.preventDefault();
    location.hash = HOME_LINK;
    void resetCluster();
  };
  return (
    <dialog ref={dialog} aria-labelledby="reset-title" onClose={onClose}>
      <form onSubmit={reset}>
        <h2 id="reset-title">Reset the playground</h2>
        <p>
          This deletes all objects and unsaved edits, and starts a new cluster with the sample
          application.
        </p>
        <div class="buttons">
          <button type="button" onClick={() => dialog.current!.close()}>
            Cancel
          </button>
          <button type="submit" class="danger">
            Reset
          </button>
        </div>
      </form>
    </dialog>
  );
}

export function HeaderControls() {
  const [isConfirmingReset, setConfirmingReset] = useState(false);
  const now = new Date(useNow(1000));
  return (
    <div class="cluster-controls">
      <span>
        <small>Cluster time</small>{" "}
        <time dateTime={now.toISOString()}>{now.toLocaleTimeString([], { hourCycle: "h23" })}</time>
      </span>
      <OperationButton operation={() => advanceMinutes(1)}>+1 min</OperationButton>
      <OperationButton operation={() => advanceMinutes(10)}>+10 min</OperationButton>
      <button
        type="button"
        onClick={() => setConfirmingReset(true)}
        disabled={useSharedState(isBusy)}
      >
        Reset
      </button>
      {isConfirmingReset && <ResetDialog onClose={() => setConfirmingReset(false)} />}
    </div>
  );
}
