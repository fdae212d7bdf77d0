/** @jsxImportSource preact */
// The causes of a diagnosis, and what it could not read.
import { hasLocalSession } from "../client/api.ts";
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
export function Unread({ of: { listings, policyProblem, snapshot } }: { of: Diagnosis }) {
  const failed = listings.filter(({ problem }) => problem);
  const other = [...failed.map(({ problem }) => problem), policyProblem].find(
    (problem) => problem && problem.code !== 403,
  );
  if (other) return <p role="alert">{other.message}</p>;
  const titles = [...new Set(failed.map(({ kind }) => titleOf(kind)))];
  const example =
    (failed.find(({ kind }) => kind.id === "pods") ?? failed[0])?.problem ?? policyProblem;
  if (!example) return null;
  return (
    <div class="notice">
      {titles.length > 0 && (
        <strong>Your RBAC permissions do not include listing {titles.join(", ")}. </strong>
      )}
      {policyProblem && (
        <strong>Your permissions do not suffice to evaluate network policies.</strong>
      )}
      <p>
        Problems with these are not shown.{" "}
        {snapshot.namespace ? "Choose another namespace" : "Choose a namespace that you can access"}
        {hasLocalSession() ? (
          "."
        ) : (
          <>
            , or run <code>kubun console</code> to sign in with your kubeconfig.
          </>
        )}
      </p>
      <small>{example.message}</small>
    </div>
  );
}
