// Places the boxes and the marks of one application with dagre, from left to right. All in pixels.
import {
  type EdgeLabel,
  Graph,
  type GraphLabel,
  layout,
  type NodeLabel,
  type Point,
} from "@dagrejs/dagre";

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** An application without its names, so that those of one shape have one layout. */
export interface Shape {
  readonly boxes: readonly Size[];
  /** `from` and `to` are indexes of boxes. The size is that of the mark, or 0. */
  readonly arrows: readonly (Size & { readonly from: number; readonly to: number })[];
}

export interface Corner {
  readonly left: number;
  readonly top: number;
}

export interface Layout extends Size {
  readonly boxes: readonly Corner[];
  /** Each has its SVG path, and the corner of its mark. */
  readonly arrows: readonly (Corner & { readonly path: string })[];
}

const spacing: GraphLabel = { ranksep: 42, nodesep: 12, edgesep: 10, marginx: 3, marginy: 3 };

const cornerOf = ({ x = 0, y = 0, width = 0, height = 0 }: NodeLabel | EdgeLabel): Corner => ({
  left: Math.round(x - width / 2),
  top: Math.round(y - height / 2),
});

/**
 * An arrow is level within a column, and bends only between two, so it passes behind nothing.
 * @param columns their widths, by their centers
 */
function pathOf(
  from: NodeLabel,
  via: readonly Point[],
  to: NodeLabel,
  columns: ReadonlyMap<number, number>,
): string {
  let at: Point = { x: from.x! + from.width / 2, y: from.y! };
  let path = `M${at.x} ${at.y}`;
  const bendTo = (x: number, y: number): string =>
    `C${(at.x + x) / 2} ${at.y} ${(at.x + x) / 2} ${y} ${x} ${y}`;
  for (const { x, y } of via) {
    const width = columns.get(x);
    if (!width) continue;
    path += `${bendTo(x - width / 2, y)}h${width}`;
    at = { x: x + width / 2, y };
  }
  const head = "h6m-4 -3.5l4 3.5l-4 3.5";
  return path + bendTo(to.x! - to.width / 2 - 7, to.y!) + head;
}

export function layOut(shape: Shape): Layout {
  const graph = new Graph<GraphLabel, NodeLabel, EdgeLabel>();
  const whole: GraphLabel = { ...spacing, rankdir: "LR", align: "UL", ranker: "tight-tree" };
  const nodes = shape.boxes.map((size): NodeLabel => ({ ...size }));
  const edges = shape.arrows.map(
    ({ width, height }): EdgeLabel => ({ width, height, labelpos: "c" }),
  );
  graph.setGraph(whole);
  for (const [index, node] of nodes.entries()) graph.setNode(String(index), node);
  for (const [index, { from, to }] of shape.arrows.entries())
    graph.setEdge(String(from), String(to), edges[index]);
  // The boxes' own order suits a tree, and dagre's search for a better one is its slowest step.
  const isTree = edges.length < nodes.length;
  layout(graph, { disableOptimalOrderHeuristic: isTree });

  const columns = new Map([...nodes, ...edges].map(({ x = 0, width = 0 }) => [x, width]));
  // dagre's size leaves out the arrows that pass above or below all boxes.
  const points = edges.flatMap((edge) => edge.points!);
  const shift = points.reduce((most, { y }) => Math.max(most, spacing.marginy! - y), 0);
  const bottom = points.reduce(
    (most, { y }) => Math.max(most, y + spacing.marginy!),
    whole.height!,
  );
  for (const each of new Set([...nodes, ...edges, ...points])) each.y = (each.y ?? 0) + shift;
  return {
    width: whole.width!,
    height: bottom + shift,
    boxes: nodes.map(cornerOf),
    arrows: shape.arrows.map(({ from, to }, index) => ({
      ...cornerOf(edges[index]!),
      path: pathOf(nodes[from]!, edges[index]!.points!.slice(1, -1), nodes[to]!, columns),
    })),
  };
}
