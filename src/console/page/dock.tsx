/** @jsxImportSource preact */
// The bar below every view. It shows API server warnings, open terminals, port forwards and unsaved
// edits.
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { warnings } from "./client/api.ts";
import { forwards, loadForwards, stopForward } from "./client/forwards.ts";
import { usePolled } from "./client/objects.ts";
import { useSharedState } from "./client/shared.ts";
import { type DockItem, drafts, terminals, toast } from "./ui/open-work.ts";
import { ExternalLink } from "./ui/parts.tsx";

/** Milliseconds. */
const FORWARDS_PERIOD = 3000;
const TOAST_DURATION = 8000;

function Item({
  label,
  close,
  children,
}: {
  label: string;
  close: (() => void) | undefined;
  children: ComponentChildren;
}) {
  return (
    <li>
      <span>{children}</span>
      {close && (
        <button type="button" aria-label={label} title={label} onClick={close}>
          ×
        </button>
      )}
    </li>
  );
}

const items = (what: string, all: ReadonlyMap<string, DockItem>) =>
  [...all].map(([key, { title, link, close }]) => (
    <Item key={key} label={`Close ${title}`} close={close}>
      <small>{what}</small> <a href={link}>{title}</a>
    </Item>
  ));

function Toast() {
  const shown = useSharedState(toast);
  useEffect(() => {
    const timer = setTimeout(() => toast.set(undefined), TOAST_DURATION);
    return () => clearTimeout(timer);
  }, [shown]);
  return (
    <div class="toast" role="status">
      {shown?.text}
    </div>
  );
}

export function Dock() {
  usePolled(loadForwards, [], FORWARDS_PERIOD);
  const warningTexts = useSharedState(warnings);
  const open = [
    ...items("Unsaved", useSharedState(drafts)),
    ...items("Terminal", useSharedState(terminals)),
    ...useSharedState(forwards).map((forward) => {
      const { localPort, pod, service, port, problem } = forward;
      const stop = () =>
        stopForward(forward).catch(({ message }: Error) => toast.set({ text: message }));
      return (
        <Item key={localPort} label={`Stop forwarding port ${localPort}`} close={stop}>
          <ExternalLink href={`http://127.0.0.1:${localPort}/`}>127.0.0.1:{localPort}</ExternalLink>{" "}
          → {pod ?? `Service ${service}`}:{port} {problem && <span role="alert">{problem}</span>}
        </Item>
      );
    }),
  ];
  return (
    <aside class="dock" aria-label="Open work and messages">
      {warningTexts.length > 0 && (
        <div class="notice warnings" role="status">
          <p>{warningTexts.map((text) => `Warning: ${text}`).join("\n")}</p>
          <button type="button" onClick={() => warnings.set([])}>
            Dismiss
          </button>
        </div>
      )}
      {open.length > 0 && <ul>{open}</ul>}
      <Toast />
    </aside>
  );
}
