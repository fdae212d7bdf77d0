// Reading containers' logs.
import type * as core from "../../../api/gen/core/v1.ts";
import { ansiParser } from "../model/ansi.ts";
import type { LogLine } from "../model/lines.ts";
import { ApiError, pause, request, stream } from "./api.ts";

export interface LogSource {
  pod: core.Pod;
  container: string;
  /** The prefix that is shown before each line of this source. */
  label: string;
}

export interface LogOptions {
  /** Reads the log of the container's previous instance. */
  previous: boolean;
  follow: boolean;
  /** If both this and `sinceTime` are absent, the whole log is read. */
  tailLines?: number;
  sinceTime?: string;
  signal?: AbortSignal;
}

/** Resolves at the end of the log. Throws an ApiError where the server rejects the request. */
export async function readLog(
  source: LogSource,
  { signal, ...options }: LogOptions,
  onLines: (lines: LogLine[]) => void,
): Promise<void> {
  const { pod, container, label } = source;
  const query = new URLSearchParams(
    Object.entries({ ...options, container, timestamps: true }).map(([name, value]) => [
      name,
      String(value),
    ]),
  );
  const path = `/api/v1/namespaces/${pod.metadata.namespace}/pods/${pod.metadata.name}/log?${query}`;
  const response = await (options.follow ? stream : request)(path, { accept: "*/*", signal });
  const parse = ansiParser();
  const lineOf = (line: string): LogLine => {
    const [, time = "", raw = line] = /^(\d{4}-\d\d-\d\dT\S+) (.*)$/s.exec(line) ?? [];
    const spans = parse(raw);
    return { time, source: label, spans, text: spans.map(({ text }) => text).join("") };
  };
  let rest = "";
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop()!;
    if (lines.length > 0) onLines(lines.map(lineOf));
  }
  if (rest) onLines([lineOf(rest)]);
}

/** The `tailLines` of the first request for each container, unless the whole log is asked for. */
export const TAIL_LINES = 1000;
/** Milliseconds before a lost connection is opened again. */
const RETRY_DELAY = 1000;

/** Identifies the current or previous instance of a container. Each has a log of its own. */
export function instanceOf({ pod, container, label }: LogSource, previous: boolean): string {
  const { metadata, status = {} } = pod;
  const found = [
    ...(status.containerStatuses ?? []),
    ...(status.initContainerStatuses ?? []),
    ...(status.ephemeralContainerStatuses ?? []),
  ].find(({ name }) => name === container);
  const instance = previous ? found?.lastState?.terminated : found;
  return [metadata.uid, label, instance?.containerID].join(" ");
}

/** Separates two instances. It has no text, so no filter matches it. */
const restartBefore = (line: LogLine): LogLine => ({
  ...line,
  text: "",
  spans: [{ text: "── The container was restarted ──", style: { fontWeight: "bold" } }],
});

export interface LogFollowerOptions {
  previous: boolean;
  /** Reads from the first line, instead of the last TAIL_LINES. */
  fromStart: boolean;
}

export interface LogHandlers {
  onLines(more: LogLine[]): void;
  /** Called with the current error messages of all containers whose logs cannot be read. */
  onErrors(all: string[]): void;
}

/** Follows a changing set of containers across their restarts, without reading a line twice. */
export class LogFollower {
  readonly #options: LogFollowerOptions;
  readonly #handlers: LogHandlers;
  /** The active readers, keyed by `instanceOf`. */
  readonly #readers = new Map<string, { end: AbortController; problem?: string }>();
  /** The time of each source's last line, by label. */
  readonly #lastLineTimes = new Map<string, string>();

  constructor(options: LogFollowerOptions, handlers: LogHandlers) {
    this.#options = options;
    this.#handlers = handlers;
  }

  /** Sets the containers to follow. An empty list stops the follower. */
  follow(sources: readonly LogSource[]): void {
    const desired = new Map(
      sources.map((source) => [instanceOf(source, this.#options.previous), source]),
    );
    for (const [key, { end }] of this.#readers) {
      if (desired.has(key)) continue;
      end.abort();
      this.#readers.delete(key);
      this.#report();
    }
    for (const [key, source] of desired) {
      if (this.#readers.has(key)) continue;
      const reader: { end: AbortController; problem?: string } = { end: new AbortController() };
      this.#readers.set(key, reader);
      this.#read(source, reader.end.signal).catch(({ message }: ApiError) => {
        reader.problem = message.includes(source.label) ? message : `${source.label}: ${message}`;
        this.#report();
      });
    }
  }

  #report(): void {
    this.#handlers.onErrors([...this.#readers.values()].flatMap(({ problem }) => problem ?? []));
  }

  async #read(source: LogSource, signal: AbortSignal): Promise<void> {
    const { previous, fromStart } = this.#options;
    let isRestart = this.#lastLineTimes.has(source.label);
    while (!signal.aborted) {
      const after = this.#lastLineTimes.get(source.label);
      // After a lost connection or a restart, resume with sinceTime, because tailLines could skip
      // lines. sinceTime has a resolution of one second, so duplicate lines are filtered out below.
      const start = after
        ? { sinceTime: after.replace(/\.\d+/, "") }
        : fromStart
          ? {}
          : { tailLines: TAIL_LINES };
      try {
        return await readLog(source, { previous, follow: !previous, ...start, signal }, (lines) => {
          const newLines = after ? lines.filter(({ time }) => time > after) : lines;
          if (signal.aborted || newLines.length === 0) return;
          this.#lastLineTimes.set(source.label, newLines.at(-1)!.time);
          this.#handlers.onLines(isRestart ? [restartBefore(newLines[0]!), ...newLines] : newLines);
          isRestart = false;
        });
      } catch (error) {
        if (error instanceof ApiError && error.code !== 0) throw error;
        await pause(RETRY_DELAY);
      }
    }
  }
}
