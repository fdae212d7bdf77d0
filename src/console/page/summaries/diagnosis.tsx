/** @jsxImportSource preact */
// Why an object does not serve, with the objects that it waits for.
import type { ComponentChildren } from "preact";
import type * as core from "../../../api/gen/core/v1.ts";
import { apiVersion } from "../../../api/object.ts";
import { explain } from "../../../api/rules/explain/explain.ts";
import {
  distinct,
  type Explanation,
  type Fact,
  hasFailed,
  LAST_LINES,
  sentenceOf,
} from "../../../api/rules/explain/explanation.ts";
import type { Observations } from "../../../api/rules/explain/observations.ts";
import { useLiveDiagnosis } from "../client/live-diagnosis.ts";
import { readLog } from "../client/log.ts";
import { useLoaded } from "../client/objects.ts";
import { healthOf } from "../model/health.ts";
import type { LogLine } from "../model/lines.ts";
import { LogLines } from "../ui/log-lines.tsx";
import { Badge, ObjectLink } from "../ui/parts.tsx";
import { linkTo, withQuery } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";

function LastLines({ pod, fact }: { pod: core.Pod; fact: Fact }) {
  const { container, previous } = fact.log!;
  const load = async (signal: AbortSignal) => {
    const lines: LogLine[] = [];
    await readLog(
      { pod, container, label: container },
      { previous, follow: false, tailLines: LAST_LINES, signal },
      (more) => lines.push(...more),
    );
    return lines;
  };
  const { value: lines, problem } = useLoaded(load, [pod.metadata.uid, fact.text, previous]);
  const fullLogLink = withQuery(linkTo("pods", pod.metadata.namespace, pod.metadata.name, "logs"), {
    container,
    previous: previous ? "1" : "",
  });
  if (!lines) return problem ? <p class="soft">Cannot read its log: {problem.message}</p> : null;
  return (
    <>
      {lines.length > 0 && (
        <div class="log">
          <LogLines lines={lines} />
        </div>
      )}
      <a href={fullLogLink}>Full log</a>
    </>
  );
}

interface ExplainedProps {
  of: Explanation;
  /** How many pods are like this one. */
  count: number;
  /** With it, log lines are shown. */
  observed?: Observations | undefined;
  /** Follows the heading. */
  children?: ComponentChildren;
}

export function Explained({ of, count, observed, children }: ExplainedProps) {
  const { object, summary, facts, causes } = of;
  const pod = observed?.find<core.Pod>(object);
  const badge = hasFailed(of)
    ? ({ label: "Failed", tone: "bad" } as const)
    : { label: "In progress", tone: undefined };
  return (
    <div class="explained">
      <p>
        <Badge of={badge} /> <ObjectLink to={{ ...object, apiGroup: object.group }} withKind />
        {count > 1 && ` and ${count - 1} more`}: {summary} {children}
      </p>
      {facts.map((fact) => (
        <>
          <p class="fact">{sentenceOf(fact)}</p>
          {pod && fact.log && <LastLines key={fact.log.container} pod={pod} fact={fact} />}
        </>
      ))}
      {distinct(causes).map(([cause, alike]) => (
        <Explained key={cause.object.name} of={cause} count={alike} observed={observed} />
      ))}
    </div>
  );
}

function LiveDiagnosis({ kind, object }: TabProps) {
  const observed = useLiveDiagnosis(object.metadata.namespace!)?.observed;
  const subject = { ...object, apiVersion: apiVersion(kind), kind: kind.kind };
  const [explanation] = observed ? explain(observed, [subject]) : [];
  return explanation ? (
    <section class={hasFailed(explanation) ? "card diagnosis bad" : "card diagnosis"}>
      <Explained of={explanation} count={1} observed={observed} />
    </section>
  ) : null;
}

/** A green object has nothing to explain, unless it has pods, which may have restarted. */
export function Diagnosis(props: TabProps) {
  const { kind, object } = props;
  const isSound = healthOf(kind.id, object)?.tone === "good" && kind.group !== "apps";
  return isSound ? null : <LiveDiagnosis {...props} />;
}
