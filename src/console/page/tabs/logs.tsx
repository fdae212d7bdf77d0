/** @jsxImportSource preact */
// The logs of a pod's containers, or of all pods of a workload, as they are written.

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type * as core from "../../../api/gen/core/v1.ts";
import { plural } from "../../../platform/plural.ts";
import { maxStreams } from "../client/api.ts";
import {
  instanceOf,
  LogFollower,
  type LogFollowerOptions,
  type LogSource,
  readLog,
  TAIL_LINES,
} from "../client/log.ts";
import { podQuery, usePods } from "../client/workloads.ts";
import { byTime, type LogLine, MAX_LINES, mergeLines } from "../model/lines.ts";
import { LogLines } from "../ui/log-lines.tsx";
import { toast } from "../ui/open-work.ts";
import { Alert, FilterField } from "../ui/parts.tsx";
import { setQuery, useRoute } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";

/** The maximum number of rendered lines. The filter and the download cover the whole log. */
const MAX_SHOWN = 5000;
const MAX_PROBLEMS = 3;
/** Milliseconds for which new lines are collected before they are shown. */
const BATCH_DELAY_MS = 100;

const containersOf = ({ spec }: core.Pod): string[] =>
  [...spec.containers, ...(spec.initContainers ?? []), ...(spec.ephemeralContainers ?? [])].map(
    ({ name }) => name,
  );

/** @param selection changes when the user chooses other logs, which empties the view */
function useLog(
  sources: readonly LogSource[],
  { previous, fromStart }: LogFollowerOptions,
  selection: string,
): { lines: readonly LogLine[]; problems: readonly string[] } {
  const [lines, setLines] = useState<readonly LogLine[]>([]);
  const [problems, setProblems] = useState<readonly string[]>([]);
  const follower = useRef<LogFollower>(null);
  useEffect(() => {
    let batch: LogLine[][] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    const flush = () => {
      const more = batch.flat();
      [batch, timer] = [[], undefined];
      setLines((before) => mergeLines(before, more));
    };
    const collect = (more: LogLine[]) => {
      batch.push(more);
      timer ??= setTimeout(flush, BATCH_DELAY_MS);
    };
    const newFollower = new LogFollower(
      { previous, fromStart },
      { onLines: collect, onErrors: setProblems },
    );
    follower.current = newFollower;
    return () => {
      newFollower.follow([]);
      clearTimeout(timer);
      setLines([]);
    };
  }, [previous, fromStart, selection]);
  useEffect(() => follower.current!.follow(sources));
  return { lines, problems };
}

/** @param withSource whether the line is shown with its container's name */
const matches = ({ text, source }: LogLine, filter: string, withSource: boolean): boolean =>
  (withSource ? `${source} ${text}` : text).toLowerCase().includes(filter.toLowerCase());

/**
 * Fetches the complete logs for a download, because the view may have loaded only the most recent
 * lines.
 */
async function readFullLogs(
  sources: readonly LogSource[],
  previous: boolean,
  isWanted: (line: LogLine) => boolean,
): Promise<LogLine[]> {
  const parts: LogLine[][] = [];
  const failures: string[] = [];
  for (const source of sources)
    await readLog(source, { previous, follow: false }, (more) =>
      parts.push(more.filter(isWanted)),
    ).catch(({ message }: Error) => failures.push(`${source.label}: ${message}`));
  if (failures.length > 0)
    toast.set({
      text: `The download lacks ${plural(failures.length, "container")}. ${failures[0]}`,
    });
  return parts.flat().sort(byTime);
}

function download(name: string, lines: readonly LogLine[], withSource: boolean): void {
  const file = new Blob(
    lines.map(({ time, source, text }) => `${time} ${withSource ? `${source} ` : ""}${text}\n`),
  );
  const link = Object.assign(document.createElement("a"), {
    href: URL.createObjectURL(file),
    download: `${name}.log`,
  });
  link.click();
  URL.revokeObjectURL(link.href);
}

function Logs({
  name,
  pods,
  withPod,
}: {
  name: string;
  pods: readonly core.Pod[];
  withPod: boolean;
}) {
  const { query } = useRoute();
  const [container = "", filter = "", previous, timestamps] = [
    "container",
    "filter",
    "previous",
    "timestamps",
  ].map((key) => query.get(key) ?? "");
  const names = [...new Set(pods.flatMap(containersOf))];
  const allSources = pods.flatMap((pod) => {
    const containerNames = containersOf(pod);
    const labelOf = (one: string) =>
      !withPod
        ? one
        : containerNames.length > 1
          ? `${pod.metadata.name}/${one}`
          : pod.metadata.name!;
    return containerNames
      .filter((one) => !container || one === container)
      .map((one) => ({ pod, container: one, label: labelOf(one) }));
  });
  const sources = allSources.slice(0, maxStreams());
  const [fromStart, setWhole] = useState(filter !== "");
  const { lines, problems } = useLog(
    sources,
    { previous: Boolean(previous), fromStart },
    // Another restart makes another instance the previous one.
    previous ? sources.map((source) => instanceOf(source, true)).join() : container,
  );
  const mayLackLines = useMemo(
    () =>
      !fromStart &&
      [...Map.groupBy(lines, ({ source }) => source).values()].some(
        ({ length }) => length >= TAIL_LINES,
      ),
    [lines, fromStart],
  );
  useEffect(() => {
    if (filter && mayLackLines) setWhole(true);
  }, [filter, mayLackLines]);
  const withSource = withPod || allSources.length > 1;
  const isWanted = (line: LogLine): boolean => matches(line, filter, withSource);
  const matching = useMemo(
    () => (filter ? lines.filter(isWanted) : lines),
    [lines, filter, withSource],
  );

  const box = useRef<HTMLDivElement>(null);
  /** The view stays at the end, until the user scrolls up. */
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current!.scrollTop = box.current!.scrollHeight;
  }, [matching]);

  const toggle = (key: string, value: string | undefined, text: string) => (
    <label class="field">
      <input
        type="checkbox"
        checked={Boolean(value)}
        onChange={(event) => setQuery({ [key]: event.currentTarget.checked ? "1" : "" })}
      />
      {text}
    </label>
  );
  return (
    <section class="fills">
      <div class="bar">
        <FilterField value={filter} placeholder="Filter lines" />
        {names.length > 1 && (
          <select
            aria-label="Container"
            value={container}
            onChange={(event) => setQuery({ container: event.currentTarget.value })}
          >
            <option value="">All containers</option>
            {names.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        )}
        {toggle("previous", previous, "Previous container")}
        {toggle("timestamps", timestamps, "Timestamps")}
        <div class="actions">
          <button
            type="button"
            disabled={lines.length === 0}
            onClick={async () =>
              download(
                name,
                await readFullLogs(allSources, Boolean(previous), isWanted),
                withSource,
              )
            }
          >
            Download
          </button>
        </div>
      </div>
      {sources.length < allSources.length && (
        <p role="status">
          Following {sources.length} of {allSources.length} containers.
        </p>
      )}
      {mayLackLines && (
        <p class="bar" role="status">
          Earlier lines than the last {TAIL_LINES} of a container are not loaded.
          <button type="button" onClick={() => setWhole(true)}>
            Load the whole log
          </button>
        </p>
      )}
      {lines.length >= MAX_LINES && (
        <p role="status">
          This view has only the last {MAX_LINES} lines. Download has all of them.
        </p>
      )}
      {problems.length > 0 && <p class="notice">{problems.slice(0, MAX_PROBLEMS).join("\n")}</p>}
      <div
        ref={box}
        class="log"
        tabIndex={0}
        role="log"
        aria-label={`Logs of ${name}`}
        onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
          isAtEnd.current = scrollHeight - scrollTop - clientHeight < 40;
        }}
      >
        {matching.length === 0 && (
          <div class="time">
            {pods.length === 0
              ? "No pods."
              : lines.length > 0
                ? "No lines match the filter."
                : "No output yet."}
          </div>
        )}
        {matching.length > MAX_SHOWN && (
          <div class="time">
            {matching.length - MAX_SHOWN} earlier lines are not shown; filter or download to see
            them.
          </div>
        )}
        <LogLines
          lines={matching.slice(-MAX_SHOWN)}
          withSource={withSource}
          withTime={Boolean(timestamps)}
        />
      </div>
    </section>
  );
}

export const PodLogsTab = ({ object }: TabProps<core.Pod>) => (
  <Logs name={object.metadata.name!} pods={[object]} withPod={false} />
);

export function WorkloadLogsTab({ kind, object }: TabProps) {
  const { value: pods, problem } = usePods(object.metadata.namespace, podQuery(kind, object));
  return (
    <>
      <Alert of={problem} />
      {pods && <Logs name={object.metadata.name!} pods={pods} withPod />}
    </>
  );
}
