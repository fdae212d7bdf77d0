/** @jsxImportSource preact */
// The history of changes, for the cluster and for one object.
import type { Kind } from "../model/kind.ts";
import { lazy } from "../ui/lazy.tsx";
import { useNamespace } from "../ui/route.ts";

const Timeline = lazy(async () => (await import("../ui/timeline.tsx")).Timeline);

export function HistoryView() {
  const namespace = useNamespace();
  return (
    <article class="view">
      <div class="heading">
        <h1>History</h1>
      </div>
      <Timeline query={{ namespace }} />
    </article>
  );
}

/** Needs no object, since a deleted one has a history too. */
export const ObjectHistory = ({ kind, namespace, name }: { kind: Kind; namespace: string | undefined; name: string }) => (
  <Timeline query={{ resource: kind.id, namespace, name }} />
);
