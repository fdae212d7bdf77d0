/** @jsxImportSource preact */
// The applications of a namespace, from the Ingress to the pods, with their broken links.

import { useMemo } from "preact/hooks";
import { plural } from "../../../../platform/plural.ts";
import { useLiveDiagnosis } from "../../client/live-diagnosis.ts";
import { isFailure, problemsAt } from "../../model/applications/diagram.ts";
import { draw } from "../../model/applications/draw.ts";
import { type Application, applicationsOf } from "../../model/applications/split.ts";
import { FilterField } from "../../ui/parts.tsx";
import { setQuery, useNamespace } from "../../ui/route.ts";
import { Attention, Unread } from "../attention.tsx";
import { Drawing } from "./drawing.tsx";

const MAX_APPLICATIONS = 200;

const isBroken = ({ boxes }: Application): boolean => boxes.flatMap(problemsAt).some(isFailure);

function matches({ boxes }: Application, filter: string): boolean {
  const text = boxes
    .map(({ ref, detail = "" }) => `${ref.kind} ${ref.name} ${detail}`)
    .join(" ")
    .toLowerCase();
  return filter
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

export function Applications({ query }: { query: URLSearchParams }) {
  const namespace = useNamespace();
  const diagnosis = useLiveDiagnosis(namespace, ["configmaps", "secrets"]);
  const all = useMemo(
    () => (diagnosis ? applicationsOf(draw(diagnosis.observed, diagnosis.explained)) : []),
    [diagnosis],
  );
  const filter = query.get("filter") ?? "";
  const found = all.filter((application) => matches(application, filter));
  const shown = [...found.filter(isBroken), ...found.filter((each) => !isBroken(each))].slice(
    0,
    MAX_APPLICATIONS,
  );
  const show = query.get("show") ?? undefined;
  const requested = shown.find(({ boxes }) => boxes.some(({ id }) => id === show));
  const count = all.length > 0 ? plural(all.length, "application") : "";
  return (
    <section class="view" aria-labelledby="title">
      <div class="bar">
        <h1 id="title">Applications</h1>
        <span role="status">
          {!diagnosis
            ? "Loading …"
            : shown.length < all.length
              ? `${shown.length} of ${count}`
              : count}
        </span>
        <div class="actions">
          <FilterField value={filter} placeholder="Filter by name or host" />
        </div>
      </div>
      {diagnosis && <Unread of={diagnosis} />}
      {diagnosis && <Attention of={diagnosis.explanations} />}
      {diagnosis?.observed.snapshot.objects.has("/Pod") && all.length === 0 && (
        <p class="empty">Found no workload, Service or Ingress.</p>
      )}
      <ul class="applications">
        {shown.map((application) => (
          <Drawing
            key={application.boxes[0]!.id}
            application={application}
            namespace={namespace}
            show={application === requested ? show : undefined}
            onShown={() => setQuery({ show: "" })}
          />
        ))}
      </ul>
    </section>
  );
}
