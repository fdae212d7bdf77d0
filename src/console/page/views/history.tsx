/** @jsxImportSource preact */
// The history of changes, for the cluster and for one object.
import { useAccess } from "../client/access.ts";
import type { Kind } from "../model/kind.ts";
import { lazy } from "../ui/lazy.tsx";
import { setQuery, useNamespace, useRoute } from "../ui/route.ts";

const Timeline = lazy(async () => (await import("../ui/timeline.tsx")).Timeline);

const unrecorded = ["events", "events.events.k8s.io", "leases.coordination.k8s.io"];

export function HistoryView() {
  const namespace = useNamespace();
  const resource = useRoute().query.get("kind") ?? "";
  const kinds = useAccess()
    .kinds.filter(({ id }) => !unrecorded.includes(id))
    .toSorted((a, b) => a.kind.localeCompare(b.kind));
  return (
    <article class="view">
      <div class="heading">
        <h1>History</h1>
      </div>
      <Timeline query={{ namespace, resource }}>
        <label class="field">
          Kind
          <select
            name="kind"
            value={resource}
            onChange={(event) => setQuery({ kind: event.currentTarget.value })}
          >
            <option value="">All kinds</option>
            {kinds.map(({ id, kind, group }) => (
              <option key={id} value={id}>
                {kinds.some((other) => other.kind === kind && other.id !== id)
                  ? `${kind} (${group || "core"})`
                  : kind}
              </option>
            ))}
          </select>
        </label>
      </Timeline>
    </article>
  );
}

/**
 * The change history of one object. It takes a name rather than the object, so that it also works
 * for deleted objects.
 */
export const ObjectHistory = ({
  kind,
  namespace,
  name,
}: {
  kind: Kind;
  namespace: string | undefined;
  name: string;
}) => <Timeline query={{ resource: kind.id, namespace, name }} />;
