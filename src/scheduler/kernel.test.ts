import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import * as L from "../../wasm/scheduler/layout.ts";
import { compileFirstSupported } from "../platform/wasm-kernel.ts";
import builds from "./gen/kernel.ts";
import { loadKernel } from "./kernel.ts";
import { referenceKernel } from "./kernel-twin.ts";

interface Row {
  present: boolean;
  cordoned: boolean;
  taints: number;
  /** allocatable and used, by resource */
  cells: [number, number][];
  mask: number;
  preferred: number;
  extra: number;
}
interface Pod {
  requests: number[];
  node: number;
  tolerates: boolean;
  table: number[] | undefined;
  masked: boolean;
  preferring: boolean;
  scored: boolean;
  random: number;
  ignored: number;
  /** The score weights of fit, balance, taints and affinity. */
  weights: number[];
  topology: Topology | undefined;
  /** The only row that the pod may use, counted from the end if there are fewer rows. */
  only?: number | undefined;
}
interface Topology {
  terms: {
    kind: number;
    domains: number[];
    counts: number[];
    adds: boolean;
    value: number;
    list: readonly number[];
  }[];
  mayBeFirst: boolean;
  requireAllTopologies: boolean;
  weights: number[];
}

const RESOURCES = 5;
const TAINT_SETS = 4;
const DOMAINS = 3;
/** The kernel's scratch memory, which the comparison ignores. */
const SCRATCH = 5 * 65_536 - 2048;

/** Five pages hold the inputs of every test. */
const newMemory = () => new WebAssembly.Memory({ initial: 5 });

/** Lays the rows and pods out in a memory, as columns.ts does. */
function writeInputs(
  rows: Row[],
  pods: Pod[],
  memory = newMemory(),
): { memory: WebAssembly.Memory; header: number; pods: number; used: number } {
  new Uint8Array(memory.buffer).fill(0);
  const f64 = new Float64Array(memory.buffer);
  const i32 = new Int32Array(memory.buffer);
  const u8 = new Uint8Array(memory.buffer);
  const capacity = Math.ceil(rows.length / 4) * 4;
  let next = 1024;
  const take = (bytes: number) => {
    const at = next;
    next += Math.ceil(bytes / 16) * 16;
    return at;
  };
  const header = take(L.HEADER_WORDS * 4);
  const podsAt = take(pods.length * L.POD_BYTES);
  const at = {
    alloc: take(capacity * 8 * RESOURCES),
    used: take(capacity * 8 * RESOURCES),
    nonzero: take(capacity * 16),
    flags: take(capacity * 4),
    taints: take(capacity * 4),
    verdict: take(capacity * 4),
    score: take(capacity * 4),
    mask: take(capacity),
    preferred: take(capacity * 4),
    extra: take(capacity * 4),
  };
  const words = [
    capacity,
    RESOURCES,
    capacity * 8,
    at.alloc,
    at.used,
    at.nonzero,
    at.flags,
    at.taints,
    at.verdict,
    at.score,
  ];
  i32.set(words, header / 4);
  rows.forEach((row, i) => {
    row.cells.forEach(([a, u], r) => {
      f64[at.alloc / 8 + r * capacity + i] = a;
      f64[at.used / 8 + r * capacity + i] = u;
      if (r < 2) f64[at.nonzero / 8 + r * capacity + i] = u + 7;
    });
    i32[at.flags / 4 + i] =
      (row.present ? L.FLAG_PRESENT : 0) | (row.cordoned ? L.FLAG_UNSCHEDULABLE : 0);
    i32[at.taints / 4 + i] = row.taints;
    u8[at.mask + i] = row.mask;
    i32[at.preferred / 4 + i] = row.preferred;
    i32[at.extra / 4 + i] = row.extra;
  });
  /** Pods of one template share their tables. */
  const shared = new Map<object, number>();
  const once = (of: object, place: () => number) => {
    const at = shared.get(of) ?? place();
    shared.set(of, at);
    return at;
  };
  const put = (values: readonly number[], count = values.length) => {
    const at = take(count * 4);
    i32.set(values, at / 4);
    return at;
  };
  const writeTopology = ({ terms, mayBeFirst, requireAllTopologies, weights }: Topology) => {
    const logarithms = take((capacity + 4) * 8);
    for (let n = 0; n < capacity + 4; n++) f64[logarithms / 8 + n] = Math.log(n + 2);
    const words = terms.flatMap((t) => {
      const isRow = t.kind === L.TERM_SOFT_SPREAD_ROWS;
      const domains = Array.from({ length: capacity }, (_, i) =>
        isRow && t.domains[i]! >= 0 ? i : (t.domains[i] ?? -1),
      );
      const marks = t.kind === L.TERM_SOFT_SPREAD ? SCRATCH + 1800 : 0;
      const counts = put(t.counts, isRow ? Math.max(capacity, DOMAINS) : DOMAINS);
      const list = t.kind === L.TERM_SPREAD ? put(t.list) : marks;
      const at = put(domains);
      return [
        t.kind,
        at,
        counts,
        t.adds ? at : 0,
        t.value,
        list,
        t.kind === L.TERM_SPREAD ? t.list.length : 0,
        DOMAINS,
      ];
    });
    return put([
      terms.length,
      SCRATCH,
      SCRATCH + 400,
      logarithms,
      mayBeFirst ? 1 : 0,
      requireAllTopologies ? 1 : 0,
      ...weights,
      ...words,
    ]);
  };
  pods.forEach((pod, p) => {
    const base = podsAt + p * L.POD_BYTES;
    const set = (i: number, v: number) => {
      i32[base / 4 + i] = v;
    };
    set(L.POD_RANDOM, pod.random);
    set(L.POD_NODE, pod.node);
    set(L.POD_TOLERATES_UNSCHEDULABLE, pod.tolerates ? 1 : 0);
    const { table, topology } = pod;
    if (table)
      set(
        L.POD_TAINTS,
        once(table, () => put(table)),
      );
    if (pod.only !== undefined && rows.length > 0) set(L.POD_ONLY, 1 + (pod.only % rows.length));
    else if (topology)
      set(
        L.POD_TOPOLOGY,
        once(topology, () => writeTopology(topology)),
      );
    if (pod.masked) set(L.POD_MASK, at.mask);
    if (pod.preferring) set(L.POD_PREFERRED, at.preferred);
    if (pod.scored) set(L.POD_EXTRA, at.extra);
    set(L.POD_IGNORED, pod.ignored);
    pod.weights.forEach((weight, i) => set(L.POD_WEIGHT_FIT + i, weight));
    set(L.POD_BALANCE_CHANGE, pod.weights[0]! % 2);
    set(L.POD_BEST_EFFORT, pod.requests[0] === 0 && pod.requests[1] === 0 ? 1 : 0);
    f64[(base + L.POD_NONZERO_BYTE) / 8] = pod.requests[0] || 100;
    f64[(base + L.POD_NONZERO_BYTE) / 8 + 1] = pod.requests[1] || 200 * 2 ** 20;
    pod.requests.forEach((v, r) => {
      f64[(base + L.POD_REQUEST_BYTE) / 8 + r] = v;
    });
  });
  return { memory, header, pods: podsAt, used: next };
}

const amount = fc.oneof(
  fc.constantFrom(0, 1, 100, 4000, 64_000, 2 ** 30, 16 * 2 ** 30, 1.5e12),
  fc.integer({ min: 0, max: 100_000 }),
  fc.integer({ min: 0, max: 2 ** 40 }),
);
const row: fc.Arbitrary<Row> = fc.record({
  present: fc.integer({ min: 0, max: 9 }).map((n) => n !== 0),
  cordoned: fc.integer({ min: 0, max: 9 }).map((n) => n === 0),
  taints: fc.integer({ min: 0, max: TAINT_SETS - 1 }),
  cells: fc.array(fc.tuple(amount, amount), { minLength: RESOURCES, maxLength: RESOURCES }),
  mask: fc.constantFrom(0, 0, 0, 1, 2, 255),
  preferred: fc.integer({ min: 0, max: 300 }),
  extra: fc.integer({ min: 0, max: 100 }),
});
const pod: fc.Arbitrary<Omit<Pod, "topology">> = fc.record({
  requests: fc.array(fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 20_000 })), {
    minLength: RESOURCES,
    maxLength: RESOURCES,
  }),
  node: fc.constantFrom(L.NODE_ANY, L.NODE_ANY, L.NODE_ANY, L.NODE_UNKNOWN, 0, 3),
  tolerates: fc.boolean(),
  table: fc.option(
    fc.array(fc.constantFrom(-1, 0, 1, 2, 3), { minLength: TAINT_SETS, maxLength: TAINT_SETS }),
    { nil: undefined },
  ),
  masked: fc.boolean(),
  preferring: fc.boolean(),
  scored: fc.boolean(),
  random: fc.integer(),
  only: fc.constantFrom(undefined, undefined, undefined, 0, 5, 17),
  ignored: fc.constantFrom(
    0,
    0,
    0,
    L.VERDICT_TAINT,
    L.VERDICT_UNSCHEDULABLE | 2,
    1 << L.VERDICT_MASK_SHIFT,
  ),
  weights: fc.oneof(
    fc.constant<number[]>([1, 1, 3, 2]),
    fc.array(fc.integer({ min: 0, max: 5 }), { minLength: 4, maxLength: 4 }),
  ),
});
const kinds = [
  L.TERM_SPREAD,
  L.TERM_AFFINITY,
  L.TERM_ANTI_AFFINITY,
  L.TERM_PREFERRED,
  L.TERM_SOFT_SPREAD,
  L.TERM_SOFT_SPREAD_ROWS,
];
const term = fc.record({
  kind: fc.constantFrom(...kinds),
  domains: fc.array(fc.integer({ min: -1, max: DOMAINS - 1 }), { minLength: 40, maxLength: 40 }),
  counts: fc.array(fc.constantFrom(0, 0, 1, 2, 7), { minLength: DOMAINS, maxLength: DOMAINS }),
  adds: fc.boolean(),
  value: fc.integer({ min: 0, max: 3 }),
  list: fc.constantFrom([], [0, 1, 2], [1]),
});
const topology: fc.Arbitrary<Topology> = fc.record({
  terms: fc.array(term, { minLength: 1, maxLength: 4 }),
  mayBeFirst: fc.boolean(),
  requireAllTopologies: fc.boolean(),
  weights: fc.constantFrom([2, 2], [1, 5], [0, 1]),
});
/** Pods of one template are consecutive. */
const batch = fc
  .array(
    fc.tuple(
      pod,
      fc.array(fc.integer(), { maxLength: 8 }),
      fc.option(topology, { nil: undefined }),
    ),
    { minLength: 1, maxLength: 4 },
  )
  .map((groups) =>
    groups.flatMap(([one, more, around]) =>
      [one.random, ...more].map((random) => ({ ...one, random, topology: around })),
    ),
  );

describe.each([
  ["fastest", builds],
  ["scalar", builds.slice(-1)],
])("the %s build of the scheduler's kernel", (_, candidates) => {
  const module = compileFirstSupported(candidates);

  test("leaves the same bytes as its twin in TypeScript, for any nodes and batch of pods", async () => {
    // Reuse the memories, because almost every new one triggers a garbage collection.
    const [ours, theirs] = [newMemory(), newMemory()];
    const [kernel, reference] = [loadKernel(ours, module), referenceKernel(theirs)];
    await fc.assert(
      fc.property(
        fc.array(row, { minLength: 0, maxLength: 40 }),
        batch,
        fc.boolean(),
        (rows, pods, commit) => {
          const a = writeInputs(rows, pods, ours);
          const b = writeInputs(rows, pods, theirs);
          kernel(a.header, a.pods, pods.length, commit);
          reference(b.header, b.pods, pods.length, commit);
          if (a.used > SCRATCH) throw new Error("the tables reach into the scratch");
          const left = new Uint8Array(a.memory.buffer, 0, a.used);
          const right = new Uint8Array(b.memory.buffer, 0, b.used);
          if (Buffer.compare(left, right) !== 0) {
            const i = left.findIndex((v, k) => v !== right[k]);
            throw new Error(`byte ${i}: kernel ${left[i]}, twin ${right[i]}`);
          }
        },
      ),
      { numRuns: 500 },
    );
  });

  test("picks each of the tied nodes as the random number changes", () => {
    const same: Row = {
      present: true,
      cordoned: false,
      taints: 0,
      cells: Array.from({ length: RESOURCES }, () => [1000, 0]),
      mask: 0,
      preferred: 0,
      extra: 0,
    };
    const pods = [0, 1, 2, 3].map((random) => ({
      requests: [10, 10, 0, 1, 0],
      node: L.NODE_ANY,
      tolerates: false,
      table: undefined,
      masked: false,
      preferring: false,
      scored: false,
      random,
      ignored: 0,
      weights: [1, 1, 3, 2],
      topology: undefined,
    }));
    const m = writeInputs([same, same, same], pods);
    loadKernel(m.memory, module)(m.header, m.pods, pods.length, false);
    const i32 = new Int32Array(m.memory.buffer);
    expect(pods.map((_, p) => i32[(m.pods + p * L.POD_BYTES) / 4 + L.POD_ROW])).toEqual([
      0, 1, 2, 0,
    ]);
  });
});
