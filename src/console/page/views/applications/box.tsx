/** @jsxImportSource preact */
// The contents of a box, and of a mark.
import type * as core from "../../../../api/gen/core/v1.ts";
import { titleOf } from "../../../../api/rules/references/objects.ts";
import { useMayGet } from "../../client/access.ts";
import { useKinds } from "../../client/discover.ts";
import { type Box, isFailure, type Problem } from "../../model/applications/diagram.ts";
import { backend } from "../../model/backend.ts";
import { podHealth } from "../../model/health.ts";
import { Badge } from "../../ui/parts.tsx";
import { linkTo } from "../../ui/route.ts";

const absences = { missing: "Missing", optional: "Absent, not required", unknown: "Unknown" };

export const boxTitle = ({ ref, pods }: Box): string => (pods ? "Pods" : titleOf(ref));

export const Sentences = ({ of }: { of: readonly Problem[] }) => (
  <>
    {of.map((problem) => (
      <p key={problem.message} class={isFailure(problem) ? "sentence bad" : "sentence soft"}>
        <strong>{isFailure(problem) ? "Failed: " : "In progress: "}</strong>
        {problem.message.split(/(?<=\/)/).map((part) => [part, <wbr />])}
      </p>
    ))}
  </>
);

/** The narrowest box has room for "CrashLoopBackOff". Longer reasons wrap between their words. */
const withBreaks = (text: string) =>
  /\S{17}/.test(text) ? text.split(/(?<=[a-z:])(?=[A-Z])/).map((part) => [part, <wbr />]) : text;

/** Counts the pods of each state, with a link to one of them. */
function PodCounts({ pods }: { pods: readonly core.Pod[] }) {
  const states = pods.map((pod) => ({ ...pod.metadata, ...podHealth(pod, backend.now()) }));
  if (pods.length === 0) return <span tabIndex={0}>None</span>;
  return (
    <>
      {Array.from(
        Map.groupBy(states, ({ label }) => label),
        ([label, same]) => {
          const { namespace, name, tone = "" } = same[0]!;
          return (
            <a
              key={label}
              class={`badge ${tone}`}
              href={linkTo("pods", namespace, name)}
              title={name}
            >
              <span>{withBreaks(`${same.length} ${label}`)}</span>
            </a>
          );
        },
      )}
    </>
  );
}

function Name({ of: { ref, absence } }: { of: Box }) {
  const kind = useKinds().find(({ group, kind }) => kind === ref.kind && group === ref.group);
  const mayGet = useMayGet(kind, ref.namespace, ref.name);
  return kind && mayGet && (!absence || absence === "unknown") ? (
    <a class="name" href={linkTo(kind.id, ref.namespace, ref.name)}>
      {ref.name}
    </a>
  ) : (
    <span class="name" tabIndex={0}>
      {ref.name}
    </span>
  );
}

/** @param namespace is not repeated */
export function BoxContents({ box, namespace }: { box: Box; namespace: string | undefined }) {
  const { ref, absence, pods, detail, health, problems, arrows } = box;
  if (pods)
    return (
      <>
        <small>Pods</small>
        {absence === "unknown" ? <span tabIndex={0}>Unknown</span> : <PodCounts pods={pods} />}
      </>
    );
  const targets = Array.from(arrows.values(), ({ to }) => boxTitle(to)).join(", ");
  return (
    <>
      <small>
        {ref.namespace && ref.namespace !== namespace
          ? `${ref.kind} in ${ref.namespace}`
          : ref.kind}
      </small>
      <Name of={box} />
      {(absence || detail) && <small>{absence ? absences[absence] : detail}</small>}
      <Badge of={health} />
      <Sentences of={problems} />
      {targets && <span class="unseen">Leads to {targets}</span>}
    </>
  );
}
