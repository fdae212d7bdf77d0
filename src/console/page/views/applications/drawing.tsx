/** @jsxImportSource preact */
// One application. The browser wraps its text first, and the measured boxes are then laid out.
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { LruCache } from "../../../../platform/model/lru-cache.ts";
import { type Arrow, type Box, isFailure } from "../../model/applications/diagram.ts";
import type { Application } from "../../model/applications/split.ts";
import { BoxContents, boxTitle, Sentences } from "./box.tsx";
import { type Corner, type Layout, layOut, type Shape, type Size } from "./layout.ts";

/** By shape. Most changes of a cluster move nothing. */
const layouts = new LruCache<Layout>(500);

const positionAt = (corner: Corner | undefined) =>
  corner && { left: `${corner.left}px`, top: `${corner.top}px` };

const elementsIn = (canvas: Element): Map<string | undefined, HTMLElement> =>
  new Map(
    Array.from(canvas.querySelectorAll<HTMLElement>("[data-id]"), (element) => [
      element.dataset.id,
      element,
    ]),
  );

function measure({ boxes, arrows }: Application, canvas: Element): Shape {
  const elements = elementsIn(canvas);
  const indexes = new Map(boxes.map((box, index) => [box, index]));
  const sizeOf = ({ id }: Box | Arrow): Size => ({
    width: elements.get(id)?.offsetWidth ?? 0,
    height: elements.get(id)?.offsetHeight ?? 0,
  });
  return {
    boxes: boxes.map(sizeOf),
    arrows: arrows.map((arrow) => ({
      ...sizeOf(arrow),
      from: indexes.get(arrow.from)!,
      to: indexes.get(arrow.to)!,
    })),
  };
}

const focusBox = (element: Element | null | undefined): void =>
  element?.querySelector<HTMLElement>("a, [tabindex]")?.focus();

/** Left and right follow the arrows. Up and down go through a column, and on to the next application. */
function neighborOf(
  current: HTMLElement,
  key: string,
  { arrows }: Application,
): Element | null | undefined {
  const elements = elementsIn(current.parentElement!);
  const { id } = current.dataset;
  const drop = (other: HTMLElement): number => other.offsetTop - current.offsetTop;
  const nearest = (some: HTMLElement[]): HTMLElement | undefined =>
    some.sort((a, b) => Math.abs(drop(a)) - Math.abs(drop(b)))[0];
  if (key === "ArrowRight")
    return nearest(
      arrows.filter(({ from }) => from.id === id).map(({ to }) => elements.get(to.id)!),
    );
  if (key === "ArrowLeft")
    return nearest(
      arrows.filter(({ to }) => to.id === id).map(({ from }) => elements.get(from.id)!),
    );
  const direction = key === "ArrowDown" ? 1 : -1;
  const card = current.closest(".application")!;
  return (
    nearest(
      [...elements.values()].filter(
        (other) => other.offsetLeft === current.offsetLeft && drop(other) * direction > 0,
      ),
    ) ?? (direction > 0 ? card.nextElementSibling : card.previousElementSibling)
  );
}

interface DrawingProps {
  application: Application;
  /** The chosen one, or "" for all. */
  namespace: string;
  /** The ID of a box that is to get the focus, after which `onShown` is called. */
  show: string | undefined;
  onShown(): void;
}

export function Drawing({ application, namespace, show, onShown }: DrawingProps) {
  const { boxes, arrows } = application;
  const canvas = useRef<HTMLDivElement>(null);
  const [layout, setLayout] = useState<Layout>();
  useLayoutEffect(() => {
    const shape = measure(application, canvas.current!);
    const key = JSON.stringify(shape);
    setLayout(layouts.get(key) ?? layouts.set(key, layOut(shape)));
  }, [application]);
  useLayoutEffect(() => {
    if (!show || !layout) return;
    const elements = elementsIn(canvas.current!);
    focusBox(elements.get(show));
    // On a narrow screen, the mark of an arrow is beyond the edge.
    const marked = arrows.find(({ from, problems }) => from.id === show && problems.length > 0);
    elements.get(marked?.id ?? show)?.scrollIntoView({ block: "nearest", inline: "nearest" });
    onShown();
  }, [show, layout]);

  const onKeyDown = (event: KeyboardEvent): void => {
    const current = (event.target as Element).closest<HTMLElement>(".box");
    if (!current || !event.key.startsWith("Arrow") || event.altKey || event.metaKey) return;
    event.preventDefault();
    focusBox(neighborOf(current, event.key, application));
  };
  // Placing the boxes does not render their contents again.
  const contents = useMemo(
    () =>
      boxes.map((box, index) => (
        <BoxContents box={box} namespace={index === 0 ? namespace : boxes[0]!.ref.namespace} />
      )),
    [boxes],
  );
  const marks = Map.groupBy(
    [...arrows.entries()].filter(([, { problems }]) => problems.length > 0),
    ([, { from }]) => from,
  );
  return (
    <li class={marks.size > 0 ? "application card marked" : "application card"}>
      <div
        ref={canvas}
        class="drawing"
        style={layout && { width: `${layout.width}px`, height: `${layout.height}px` }}
        onKeyDown={onKeyDown}
      >
        <svg aria-hidden="true">
          {arrows.map((arrow, index) => (
            <path
              key={arrow.id}
              class={`${arrow.carriesTraffic ? "traffic" : ""} ${arrow.problems.some(isFailure) ? "bad" : ""}`}
              d={layout?.arrows[index]?.path}
            />
          ))}
        </svg>
        {boxes.flatMap((box, index) => [
          <div
            key={box.id}
            data-id={box.id}
            class={`box ${box.absence ?? ""}`}
            role="group"
            aria-label={boxTitle(box)}
            style={positionAt(layout?.boxes[index])}
          >
            {contents[index]}
          </div>,
          ...(marks.get(box) ?? []).map(([at, arrow]) => (
            <div
              key={arrow.id}
              data-id={arrow.id}
              class="mark"
              role="note"
              aria-label={`${boxTitle(box)} to ${boxTitle(arrow.to)}`}
              style={positionAt(layout?.arrows[at])}
            >
              <Sentences of={arrow.problems} />
            </div>
          )),
        ])}
      </div>
    </li>
  );
}
