/** @jsxImportSource preact */
// Lines of a log, in their colors.
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { palette } from "../model/ansi.ts";
import type { LogLine } from "../model/lines.ts";

/** The colors exclude gray, white and red, which would look like an error. */
const sourceColors = [4, 5, 6, 3, 2, 12, 13, 14].map((n) => palette[n]!);

export function LogLines({
  lines,
  withSource,
  withTime,
}: {
  lines: readonly LogLine[];
  withSource?: boolean;
  withTime?: boolean;
}) {
  // Preact skips a vnode that it has rendered before, so a new line costs little however many there
  // are.
  const vnodeOf = useMemo(() => {
    const cache = new WeakMap<LogLine, VNode>();
    const colors = new Map<string, string>();
    let next = 0;
    const colorOf = (source: string) => {
      if (!colors.has(source)) colors.set(source, sourceColors[colors.size % sourceColors.length]!);
      return colors.get(source);
    };
    const render = ({ time, source, spans }: LogLine) => (
      <div key={next++}>
        {withTime && <span class="time">{time.replace(/(\.\d{3})\d*/, "$1")} </span>}
        {withSource && <span style={{ color: colorOf(source) }}>{source} </span>}
        {spans.map(({ text, style }) =>
          Object.keys(style).length > 0 ? <span style={{ ...style }}>{text}</span> : text,
        )}
      </div>
    );
    return (line: LogLine) => {
      if (!cache.has(line)) cache.set(line, render(line));
      return cache.get(line);
    };
  }, [withSource, withTime]);
  return <>{lines.map(vnodeOf)}</>;
}
