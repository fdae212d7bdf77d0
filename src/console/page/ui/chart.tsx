/** @jsxImportSource preact */
// A line chart of the last hour, drawn with uPlot.
import { useEffect, useRef } from "preact/hooks";
import UPlot from "uplot";

const HEIGHT = 120;
/** Seconds. */
const HOUR = 3600;
const MIN_SPAN = 300;

const formatTime = (time: number) =>
  new Date(time * 1000).toLocaleTimeString([], {
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
  });

interface Props {
  title: string;
  /** Seconds since the epoch. */
  times: readonly number[];
  /** A missing sample is null. */
  values: readonly (number | null)[];
  /** Formats a value. */
  format(value: number): string;
}

const darkScheme = matchMedia("(prefers-color-scheme: dark)");

export function Chart({ title, times, values, format }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const samples = values.filter((value) => value !== null);
  const last = samples.at(-1);

  useEffect(() => {
    const element = box.current!;
    const draw = () => {
      plot.current?.destroy();
      const colors = getComputedStyle(element.parentElement!);
      const [textColor, line] = [colors.color, getComputedStyle(element).borderTopColor];
      const { color } = getComputedStyle(element);
      const axis = {
        stroke: textColor,
        font: `11px ${colors.fontFamily}`,
        grid: { stroke: line, width: 1 },
        ticks: { show: false },
      };
      plot.current = new UPlot(
        {
          width: element.clientWidth,
          height: HEIGHT,
          legend: { show: false },
          cursor: { y: false, sync: { key: "hour" } },
          scales: {
            x: {
              range: (_, first, last) => [
                Math.max(last - HOUR, Math.min(first, last - MIN_SPAN)),
                last,
              ],
            },
            y: { range: (_, __, max) => [0, max > 0 ? 1.1 * max : 1] },
          },
          axes: [
            {
              ...axis,
              size: 26,
              grid: { show: false },
              values: (_, splits) => splits.map(formatTime),
            },
            { ...axis, size: 58, values: (_, splits) => splits.map(format) },
          ],
          series: [
            {},
            {
              stroke: color,
              width: 2,
              fill: color.replace(")", ", 0.12)"),
              points: { show: false },
            },
          ],
        },
        [[...times], [...values]],
        element,
      );
    };
    draw();
    const observer = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    observer.observe(element);
    darkScheme.addEventListener("change", draw);
    return () => {
      observer.disconnect();
      darkScheme.removeEventListener("change", draw);
      plot.current?.destroy();
      plot.current = null;
    };
  }, []);
  useEffect(() => plot.current?.setData([[...times], [...values]]), [times, values]);

  const range =
    samples.length > 0
      ? `between ${format(Math.min(...samples))} and ${format(Math.max(...samples))}`
      : "no data";
  return (
    <figure>
      <figcaption>
        {title} <strong>{last === undefined ? "" : format(last)}</strong>
      </figcaption>
      <div
        ref={box}
        class="chart"
        role="img"
        aria-label={`${title} within the last hour: ${range}`}
      />
    </figure>
  );
}
