/** @jsxImportSource preact */
// The causes of a diagnosis, and what it could not read.
import type { Diagnosis } from "../client/applications.ts";
import type { Cause } from "../model/applications/diagram.ts";
import { titleOf } from "../model/kind.ts";
import { Badge, ObjectLink, TableCard } from "../ui/parts.tsx";
import { useNamespace, withQuery } from "../ui/route.ts";

const MAX_CAUSES = 50;

export function Attention({ causes }: { causes: readonly Cause[] }) {
  const namespace = useNamespace();
  return (
    <TableCard
      title="Needs attention"
      aside={causes.length > MAX_CAUSES && <small>{`${MAX_CAUSES} of ${causes.length}`}</small>}
      columns={["Object", "Status", "Namespace", "Details", "Diagram"]}
      rows={causes.slice(0, MAX_CAUSES).map((cause) => {
        const { id, ref } = cause.boxes[0]!;
        const others = cause.boxes.length - 1;
        return [
          [
            <ObjectLink to={{ ...ref, apiGroup: ref.group }} withKind />,
            others > 0 && <small>{` and ${others} more`}</small>,
          ],
          <Badge of={cause} />,
          ref.namespace,
          cause.message,
          ref.namespace && <a href={withQuery("#/applications", { namespace, show: id })}>Show</a>,
        ];
      })}
    />
  );
}

/** Shows a single message for all failed requests. */
export function Unread({ of }: { of: Diagnosis }) {
  const { listings, policyProblem, lacksSockets, snapshot } = of;
  const failed = listings.filter(({ problem }) => problem);
  const other = [...failed.map(({ problem }) => problem), policyProblem].find(
    (problem) => problem && problem.code !== 403,
  );
  if (other) return <p role="alert">{other.message}</p>;
  if (listings.every(({ kind, problem }) => problem || !kind.namespaced))
    return (
      <p class="card empty">
        You may not list anything in {snapshot.namespace || "the whole cluster"}. Enter a namespace
        of yours at the top.
      </p>
    );
  const unread = [
    ...(lacksSockets ? ["the ports on which pods listen"] : []),
    ...(policyProblem ? ["the effect of network policies"] : []),
    ...new Set(failed.map(({ kind }) => titleOf(kind))),
  ];
  if (unread.length === 0) return null;
  return (
    <details class="soft">
      <summary>Your permissions limit these checks</summary>
      The console cannot check {unread.join(", ")}.
    </details>
  );
}
