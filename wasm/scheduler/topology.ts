// Applies inter-pod affinity and topology spread to the next pod of a batch. layout.ts describes
// the terms, and src/scheduler/topology-twin.ts is the same in TypeScript.
import {
  TERM_ADDS,
  TERM_AFFINITY,
  TERM_ANTI_AFFINITY,
  TERM_COUNTS,
  TERM_DOMAINS,
  TERM_KIND,
  TERM_LIST,
  TERM_LIST_LENGTH,
  TERM_PREFERRED,
  TERM_SIZE,
  TERM_SOFT_SPREAD,
  TERM_SOFT_SPREAD_ROWS,
  TERM_SPREAD,
  TERM_VALUE,
  TERM_WORDS,
  TOPOLOGY_LOGARITHMS,
  TOPOLOGY_MAY_BE_FIRST,
  TOPOLOGY_NEEDS_ALL,
  TOPOLOGY_SUMS,
  TOPOLOGY_TERMS,
  TOPOLOGY_WEIGHT_AFFINITY,
  TOPOLOGY_WEIGHT_SPREAD,
  TOPOLOGY_WORDS,
} from "./layout";
import { word } from "./words";

function at(base: usize, index: i32): i32 {
  return load<i32>(base + ((<usize>index) << 2));
}
function term(topology: usize, index: i32): usize {
  return topology + ((<usize>(TOPOLOGY_WORDS + index * TERM_WORDS)) << 2);
}

/** The address of a row's sum. */
function sumAt(sums: usize, row: i32): usize {
  return sums + ((<usize>row) << 3);
}

/** The minimum count over the term's listed domains. */
function minMatchNum(t: usize): i32 {
  const length = <i32>word(t, TERM_LIST_LENGTH);
  if (length === 0) return 0;
  const list = <usize>word(t, TERM_LIST);
  const counts = <usize>word(t, TERM_COUNTS);
  let lowest = i32.MAX_VALUE;
  for (let i = 0; i < length; i++) lowest = min(lowest, at(counts, at(list, i)));
  return lowest;
}

/**
 * Rejects rows whose domain's count is outside [lowest, highest]. Rows without a domain pass only
 * with `allowsMissing`.
 */
function filterByCount(
  t: usize,
  scores: usize,
  rows: i32,
  lowest: i32,
  highest: i32,
  allowsMissing: bool,
): void {
  const domains = <usize>word(t, TERM_DOMAINS);
  const counts = <usize>word(t, TERM_COUNTS);
  for (let i = 0; i < rows; i++) {
    const domain = at(domains, i);
    let stays = allowsMissing;
    if (domain >= 0) {
      const count = at(counts, domain);
      stays = count >= lowest && count <= highest;
    }
    if (!stays) store<i32>(scores + ((<usize>i) << 2), -1);
  }
}

/** Whether no existing pod matches the required affinity terms. */
function isAlone(topology: usize, terms: i32): bool {
  for (let k = 0; k < terms; k++) {
    const t = term(topology, k);
    if (word(t, TERM_KIND) !== TERM_AFFINITY) continue;
    const size = <i32>word(t, TERM_SIZE);
    const counts = <usize>word(t, TERM_COUNTS);
    for (let d = 0; d < size; d++) if (at(counts, d) !== 0) return false;
  }
  return true;
}

/** Adds InterPodAffinity's weighted score. */
function addAffinityScores(topology: usize, terms: i32, scores: usize, rows: i32): void {
  const sums = <usize>word(topology, TOPOLOGY_SUMS);
  const weight = <i32>word(topology, TOPOLOGY_WEIGHT_AFFINITY);
  let found = false;
  for (let k = 0; k < terms; k++) {
    const t = term(topology, k);
    if (word(t, TERM_KIND) !== TERM_PREFERRED) continue;
    if (!found) memory.fill(sums, 0, (<usize>rows) << 3);
    found = true;
    const domains = <usize>word(t, TERM_DOMAINS);
    const counts = <usize>word(t, TERM_COUNTS);
    const value = <i32>word(t, TERM_VALUE);
    for (let i = 0; i < rows; i++) {
      const domain = at(domains, i);
      if (domain >= 0)
        store<f64>(sumAt(sums, i), load<f64>(sumAt(sums, i)) + <f64>(value * at(counts, domain)));
    }
  }
  if (!found) return;
  let lowest = Infinity;
  let highest = -Infinity;
  for (let i = 0; i < rows; i++) {
    if (at(scores, i) < 0) continue;
    const sum = load<f64>(sumAt(sums, i));
    lowest = min(lowest, sum);
    highest = max(highest, sum);
  }
  if (!(highest > lowest)) return;
  for (let i = 0; i < rows; i++) {
    const score = at(scores, i);
    if (score < 0) continue;
    const part = <i32>floor(100 * ((load<f64>(sumAt(sums, i)) - lowest) / (highest - lowest)));
    store<i32>(scores + ((<usize>i) << 2), score + weight * part);
  }
}

/** Sets the sums of the scored rows to 0, and those of all other rows to -Infinity. */
function initSums(topology: usize, terms: i32, scores: usize, sums: usize, rows: i32): void {
  for (let i = 0; i < rows; i++) store<f64>(sumAt(sums, i), at(scores, i) < 0 ? -Infinity : 0);
  if (word(topology, TOPOLOGY_NEEDS_ALL) === 0) return;
  for (let k = 0; k < terms; k++) {
    const t = term(topology, k);
    if (<i32>word(t, TERM_KIND) < TERM_SOFT_SPREAD) continue;
    const domains = <usize>word(t, TERM_DOMAINS);
    for (let i = 0; i < rows; i++) if (at(domains, i) < 0) store<f64>(sumAt(sums, i), -Infinity);
  }
}

/** The number of domains among the scored rows. Rows without a domain count as one more. */
function topologySize(t: usize, sums: usize, rows: i32): i32 {
  let found = 0;
  if (word(t, TERM_KIND) === TERM_SOFT_SPREAD_ROWS) {
    for (let i = 0; i < rows; i++) found += <i32>(load<f64>(sumAt(sums, i)) >= 0);
    return found;
  }
  const domains = <usize>word(t, TERM_DOMAINS);
  const marks = <usize>word(t, TERM_LIST);
  const size = <i32>word(t, TERM_SIZE);
  memory.fill(marks, 0, (<usize>(size + 1)) << 2);
  for (let i = 0; i < rows; i++)
    if (load<f64>(sumAt(sums, i)) >= 0) store<i32>(marks + ((<usize>(at(domains, i) + 1)) << 2), 1);
  for (let d = 0; d <= size; d++) found += at(marks, d);
  return found;
}

/** Adds PodTopologySpread's weighted score. */
function addSpreadScores(topology: usize, terms: i32, scores: usize, rows: i32): void {
  const sums = <usize>word(topology, TOPOLOGY_SUMS);
  const logarithms = <usize>word(topology, TOPOLOGY_LOGARITHMS);
  const weight = <i32>word(topology, TOPOLOGY_WEIGHT_SPREAD);
  let found = false;
  for (let k = 0; k < terms; k++)
    found = found || <i32>word(term(topology, k), TERM_KIND) >= TERM_SOFT_SPREAD;
  if (!found) return;
  initSums(topology, terms, scores, sums, rows);
  for (let k = 0; k < terms; k++) {
    const t = term(topology, k);
    if (<i32>word(t, TERM_KIND) < TERM_SOFT_SPREAD) continue;
    const domains = <usize>word(t, TERM_DOMAINS);
    const counts = <usize>word(t, TERM_COUNTS);
    const value = <f64>(<i32>word(t, TERM_VALUE));
    const factor = load<f64>(sumAt(logarithms, topologySize(t, sums, rows)));
    for (let i = 0; i < rows; i++) {
      const domain = at(domains, i);
      if (domain >= 0)
        store<f64>(
          sumAt(sums, i),
          load<f64>(sumAt(sums, i)) + (<f64>at(counts, domain) * factor + value),
        );
    }
  }
  let lowest = Infinity;
  let highest: f64 = 0;
  for (let i = 0; i < rows; i++) {
    const sum = floor(load<f64>(sumAt(sums, i)) + 0.5);
    if (!(sum >= 0)) continue;
    store<f64>(sumAt(sums, i), sum);
    lowest = min(lowest, sum);
    highest = max(highest, sum);
  }
  for (let i = 0; i < rows; i++) {
    const sum = load<f64>(sumAt(sums, i));
    if (!(sum >= 0)) continue;
    const part = highest === 0 ? 100 : <i32>floor((100 * (highest + lowest - sum)) / highest);
    store<i32>(scores + ((<usize>i) << 2), at(scores, i) + weight * part);
  }
}

/** Copies `base` to `scores`, applies the topology's filters, and adds its scores. */
export function applyTopology(topology: usize, base: usize, scores: usize, rows: i32): void {
  const terms = <i32>word(topology, TOPOLOGY_TERMS);
  memory.copy(scores, base, (<usize>rows) << 2);
  const isFirst = word(topology, TOPOLOGY_MAY_BE_FIRST) !== 0 && isAlone(topology, terms);
  for (let k = 0; k < terms; k++) {
    const t = term(topology, k);
    const kind = word(t, TERM_KIND);
    if (kind === TERM_SPREAD)
      filterByCount(t, scores, rows, 0, minMatchNum(t) + <i32>word(t, TERM_VALUE), false);
    else if (kind === TERM_AFFINITY)
      filterByCount(t, scores, rows, isFirst ? 0 : 1, i32.MAX_VALUE, false);
    else if (kind === TERM_ANTI_AFFINITY) filterByCount(t, scores, rows, 0, 0, true);
  }
  addSpreadScores(topology, terms, scores, rows);
  addAffinityScores(topology, terms, scores, rows);
}

/** Updates the counts after a pod is placed on `row`. */
export function addPlaced(topology: usize, row: i32): void {
  const terms = <i32>word(topology, TOPOLOGY_TERMS);
  for (let k = 0; k < terms; k++) {
    const t = term(topology, k);
    const adds = <usize>word(t, TERM_ADDS);
    if (adds === 0) continue;
    const domain = at(adds, row);
    if (domain < 0) continue;
    const count = <usize>word(t, TERM_COUNTS) + ((<usize>domain) << 2);
    store<i32>(count, load<i32>(count) + 1);
  }
}
