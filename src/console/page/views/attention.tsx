/** @jsxImportSource preact */
// What has failed or is in progress, and what could not be read.
import type { ComponentChildren } from "preact";
import { distinct, type Explanation, hasFailed } from "../../../api/rules/explain/explanation.ts";
import { idOfRef } from "../../../api/rules/references/objects.ts";
import type { Diagnosis } from "../client/applications.ts";
import { titleOf } from "../model/kind.ts";
import { Explained } from "../summaries/diagnosis.tsx";
import { Card } from "../ui/parts.tsx";
import { useNamespace, withQuery } from "../ui/route.ts";

const MAX_SHOWN = 50;

/** The ID of the first box that has facts. The diagram draws pods and Jobs with their workload. */
function originOf({ object, facts, causes: [cause] }: Explanation): string {
  const isDrawn = cause && cause.object.kind !== "Pod" && cause.object.kind !== "Job";
  return facts.length === 0 && isDrawn ? originOf(cause) : idOfRef(object);
}

export function Attention({ of }: { of: readonly Explanation[] }): ComponentChildren {
  const namespace = useNamespace();
  const groups = Map.groupBy(distinct(of), ([each]) => hasFailed(each));
  return Array.from(groups, ([isFailed, some]) => (
    <Card
      key={isFailed}
      title={isFailed ? "Needs attention" : "In progress"}
      aside={some.length > MAX_SHOWN && <small>{`${MAX_SHOWN} of ${some.length}`}</small>}
    >
      {some.slice(0, MAX_SHOWN).map(([each, count]) => (
        <Explained key={idOfRef(each.object)} of={each} count={count}>
          {!namespace && <small>in {each.object.namespace} </small>}
          <a href={withQuery("#/applications", { namespace, show: originOf(each) })}>Show</a>
        </Explained>
      ))}
    </Card>
  ));
}

/** Shows a single message for all failed requests. */
export function Unread({ of }: { of: Diagnosis }) {
  const { listings, forbidden, observed } = of;
  const failed = listings.filter(({ problem }) => problem);
  const other = failed.find(({ problem }) => problem?.code !== 403)?.problem;
  if (other) return <p role="alert">{other.message}</p>;
  if (listings.every(({ kind, problem }) => problem || !kind.namespaced))
    return (
      <p class="card empty">
        You may not list anything in {observed.snapshot.namespace || "the whole cluster"}. Enter a
        namespace of yours at the top.
      </p>
    );
  const unread = [
    ...(forbidden.has("sockets") ? ["the ports on which pods listen"] : []),
    ...(forbidden.has("policies") ? ["the effect of network policies"] : []),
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
