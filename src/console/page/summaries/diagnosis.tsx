/** @jsxImportSource preact */
// Why a pod is failing: exit code, last log lines, the scheduler's verdict, warnings.
import type * as core from "../../../api/gen/core/v1.ts";
import { type ContainerFailure, containerFailures } from "../../../api/rules/container-failures.ts";
import { readLog } from "../client/log.ts";
import { useLoaded } from "../client/objects.ts";
import { backend } from "../model/backend.ts";
import { conditionOf, needsAttention, podHealth } from "../model/health.ts";
import type { LogLine } from "../model/lines.ts";
import { unclaimedReason } from "../model/reasons.ts";
import { EventTable, useEvents } from "../ui/events.tsx";
import { LogLines } from "../ui/log-lines.tsx";
import { linkTo, withQuery } from "../ui/route.ts";

const LAST_LINES = 12;
const MAX_WARNINGS = 5;

function LastLines({
  pod,
  failure: { container, description, log },
}: {
  pod: core.Pod;
  failure: ContainerFailure;
}) {
  const previous = log === "previous";
  const load = async (signal: AbortSignal) => {
    const lines: LogLine[] = [];
    await readLog(
      { pod, container, label: container },
      { previous, follow: false, tailLines: LAST_LINES, signal },
      (more) => lines.push(...more),
    );
    return lines;
  };
  const { value: lines, problem } = useLoaded(load, [
    pod.metadata.uid,
    container,
    description,
    log,
  ]);
  const fullLogLink = withQuery(linkTo("pods", pod.metadata.namespace, pod.metadata.name, "logs"), {
    container,
    previous: previous ? "1" : "",
  });
  if (!lines) return problem ? <p class="soft">Cannot read its log: {problem.message}</p> : null;
  if (lines.length === 0) return <p class="soft">Its log is empty.</p>;
  return (
    <>
      <div class="log">
        <LogLines lines={lines} />
      </div>
      <a href={fullLogLink}>Full log</a>
    </>
  );
}

/** Renders nothing for a pod that is healthy, or only starting or terminating. */
export function Diagnosis({ pod, withName }: { pod: core.Pod; withName?: boolean }) {
  const { namespace, name, deletionTimestamp } = pod.metadata;
  const health = podHealth(pod, backend.now());
  const { value: events = [] } = useEvents(pod);
  const failures = containerFailures(pod, backend.now());
  const unscheduled = conditionOf(pod, "PodScheduled", "False");
  const warnings = events
    .filter((event) => event.type === "Warning" && event.message !== unscheduled?.message)
    .slice(0, MAX_WARNINGS);
  const { message = unclaimedReason(pod), reason } = pod.status ?? {};
  if (
    !needsAttention(health) ||
    deletionTimestamp ||
    !(failures.length > 0 || unscheduled || message || warnings.length > 0)
  )
    return null;
  return (
    <section class={`card diagnosis ${health.tone}`}>
      {withName && (
        <p class="soft">
          Pod <a href={linkTo("pods", namespace, name)}>{name}</a>
        </p>
      )}
      {message && (
        <>
          <h2>{reason ?? health.label}</h2>
          <p>{message}</p>
        </>
      )}
      {unscheduled && (
        <>
          <h2>The pod cannot be scheduled</h2>
          <p>{unscheduled.message}</p>
          <a href={linkTo("pods", namespace, name, "placement")}>
            The scheduler’s verdict on each node
          </a>
        </>
      )}
      {failures.map((failure) => (
        <div key={failure.container} class="failure">
          <h2>
            Container {failure.container} {failure.description}
          </h2>
          {failure.messages.map((text) => (
            <p key={text}>{text}</p>
          ))}
          {failure.log && <LastLines pod={pod} failure={failure} />}
        </div>
      ))}
      {failures.length === 0 && !unscheduled && !message && <h2>The pod is not ready</h2>}
      {warnings.length > 0 && <EventTable events={warnings} label="Warnings" />}
    </section>
  );
}
