// The scheduler's kernel: filters and scores every node for a batch of pods. Start with layout.ts,
// which describes the memory, and `schedule` at the end of this file. src/scheduler/kernel-twin.ts
// is the same in TypeScript.

import {
  FLAG_PRESENT,
  FLAG_UNSCHEDULABLE,
  HEADER_ALLOC,
  HEADER_FLAGS,
  HEADER_NONZERO,
  HEADER_RESOURCES,
  HEADER_ROWS,
  HEADER_SCORE,
  HEADER_STRIDE,
  HEADER_TAINTS,
  HEADER_USED,
  HEADER_VERDICT,
  NODE_ANY,
  POD_BALANCE_CHANGE,
  POD_BEST,
  POD_BEST_EFFORT,
  POD_BYTES,
  POD_EXTRA,
  POD_FEASIBLE,
  POD_IGNORED,
  POD_INPUTS,
  POD_MASK,
  POD_NODE,
  POD_NONZERO_BYTE,
  POD_ONLY,
  POD_PREFERRED,
  POD_RANDOM,
  POD_REQUEST_BYTE,
  POD_ROW,
  POD_TAINTS,
  POD_TIES,
  POD_TOLERATES_UNSCHEDULABLE,
  POD_TOPOLOGY,
  POD_WEIGHT_AFFINITY,
  POD_WEIGHT_BALANCE,
  POD_WEIGHT_FIT,
  POD_WEIGHT_TAINTS,
  TOPOLOGY_BASE,
  VERDICT_ABSENT,
  VERDICT_MASK_SHIFT,
  VERDICT_NODE_NAME,
  VERDICT_TAINT,
  VERDICT_UNSCHEDULABLE,
} from "./layout";
import { baseScore, filter } from "./scalar";
import { addToFeasible, bestScore, countFeasible, countScore, findScore, largest } from "./scans";
import { addPlaced, applyTopology } from "./topology";
import { put, word } from "./words";

/** Lanes of two f64 masks as one i32 mask of four rows. */
function narrow(low: v128, high: v128): v128 {
  return v128.shuffle<i32>(low, high, 0, 2, 4, 6);
}

/** 100 × free / capacity, rounded down; 0 if the request does not fit. */
function leftover(capacity: v128, requested: v128): v128 {
  const zero = f64x2.splat(0);
  const score = f64x2.floor(
    f64x2.div(f64x2.mul(f64x2.sub(capacity, requested), f64x2.splat(100)), capacity),
  );
  const fits = v128.and(f64x2.ne(capacity, zero), f64x2.le(requested, capacity));
  return v128.and(score, fits);
}

/** LeastAllocated: the mean of the free shares of the resources that the node has. */
function leastAllocated(cpu: v128, cpuUsed: v128, memory: v128, memoryUsed: v128): v128 {
  const zero = f64x2.splat(0);
  const both = v128.and(f64x2.ne(cpu, zero), f64x2.ne(memory, zero));
  const sum = f64x2.add(leftover(cpu, cpuUsed), leftover(memory, memoryUsed));
  return v128.bitselect(f64x2.floor(f64x2.mul(sum, f64x2.splat(0.5))), sum, both);
}

/** 100 × (1 − half the distance of the two fractions in use), rounded down. */
function balanced(cpu: v128, cpuUsed: v128, memory: v128, memoryUsed: v128): v128 {
  const zero = f64x2.splat(0);
  const one = f64x2.splat(1);
  const both = v128.and(f64x2.ne(cpu, zero), f64x2.ne(memory, zero));
  const a = f64x2.min(f64x2.div(cpuUsed, cpu), one);
  const b = f64x2.min(f64x2.div(memoryUsed, memory), one);
  const deviation = v128.and(f64x2.mul(f64x2.abs(f64x2.sub(a, b)), f64x2.splat(0.5)), both);
  return f64x2.floor(f64x2.mul(f64x2.sub(one, deviation), f64x2.splat(100)));
}

/**
 * Scores the change in balance: 75 if the pod leaves it unchanged, and up to 100 if the pod
 * improves it.
 */
function balanceChange(after: v128, before: v128): v128 {
  return f64x2.floor(
    f64x2.add(f64x2.mul(f64x2.sub(after, before), f64x2.splat(0.5)), f64x2.splat(75)),
  );
}

// The previous pod's results, which an identical pod reuses.
let feasible: i32 = 0;
let maxTaints: i32 = 0;
let maxPreferred: i32 = 0;
let best: i32 = -1;
let ties: i32 = 0;
let chosen: i32 = -1;

/** Filters rows, and writes their unnormalized scores to `scores`. Adds to the running totals. */
function filterAndScore(header: usize, pod: usize, from: i32, to: i32, scores: usize): void {
  if (ASC_FEATURE_SIMD) filterAndScoreSimd(header, pod, from, to, scores);
  else {
    // Process whole groups of four rows, so that the SIMD and scalar builds write the same bytes.
    for (let row = from; row < ((to + 3) & ~3); row++)
      put(scores, row, filter(header, pod, row) ? baseScore(header, pod, row) : -1);
    findMaxima(header, pod, from, (to + 3) & ~3, scores);
  }
}

function filterAndScoreSimd(header: usize, pod: usize, from: i32, to: i32, scores: usize): void {
  const resources = <i32>word(header, HEADER_RESOURCES);
  const stride = <usize>word(header, HEADER_STRIDE);
  const alloc = <usize>word(header, HEADER_ALLOC);
  const used = <usize>word(header, HEADER_USED);
  const nonzero = <usize>word(header, HEADER_NONZERO);
  const flags = <usize>word(header, HEADER_FLAGS);
  const taints = <usize>word(header, HEADER_TAINTS);
  const verdicts = <usize>word(header, HEADER_VERDICT);

  const node = <i32>word(pod, POD_NODE);
  const taintTable = <usize>word(pod, POD_TAINTS);
  const mask = <usize>word(pod, POD_MASK);
  const preferred = <usize>word(pod, POD_PREFERRED);
  const extra = <usize>word(pod, POD_EXTRA);
  const requests = pod + POD_REQUEST_BYTE;
  const fitWeight = word(pod, POD_WEIGHT_FIT);
  const balanceWeight = word(pod, POD_BEST_EFFORT) !== 0 ? 0 : word(pod, POD_WEIGHT_BALANCE);
  const byChange = word(pod, POD_BALANCE_CHANGE) !== 0;

  const zeroes = i32x4.splat(0);
  const counting = v128.not(i32x4.splat(word(pod, POD_IGNORED)));
  const cordoned =
    word(pod, POD_TOLERATES_UNSCHEDULABLE) !== 0 ? zeroes : i32x4.splat(VERDICT_UNSCHEDULABLE);
  const cpuNonzero = f64x2.splat(load<f64>(pod + POD_NONZERO_BYTE));
  const memoryNonzero = f64x2.splat(load<f64>(pod + POD_NONZERO_BYTE + 8));
  const cpuRequest = f64x2.splat(load<f64>(requests));
  const memoryRequest = f64x2.splat(load<f64>(requests + 8));
  const fitFactor = f64x2.splat(<f64>fitWeight);
  const balanceFactor = f64x2.splat(<f64>balanceWeight);

  for (let i = from; i < to; i += 4) {
    const at4 = (<usize>i) << 2;
    const at8 = (<usize>i) << 3;
    const flag = v128.load(flags + at4);
    let verdict = v128.and(
      i32x4.eq(v128.and(flag, i32x4.splat(FLAG_PRESENT)), zeroes),
      i32x4.splat(VERDICT_ABSENT),
    );
    verdict = v128.or(
      verdict,
      v128.and(i32x4.ne(v128.and(flag, i32x4.splat(FLAG_UNSCHEDULABLE)), zeroes), cordoned),
    );
    if (node !== NODE_ANY) {
      const row = i32x4.add(i32x4.splat(i), i32x4(0, 1, 2, 3));
      verdict = v128.or(
        verdict,
        v128.and(i32x4.ne(row, i32x4.splat(node)), i32x4.splat(VERDICT_NODE_NAME)),
      );
    }
    let soft = zeroes;
    if (taintTable !== 0) {
      const sets = v128.load(taints + at4);
      soft = i32x4.replace_lane(
        soft,
        0,
        load<i32>(taintTable + ((<usize>i32x4.extract_lane(sets, 0)) << 2)),
      );
      soft = i32x4.replace_lane(
        soft,
        1,
        load<i32>(taintTable + ((<usize>i32x4.extract_lane(sets, 1)) << 2)),
      );
      soft = i32x4.replace_lane(
        soft,
        2,
        load<i32>(taintTable + ((<usize>i32x4.extract_lane(sets, 2)) << 2)),
      );
      soft = i32x4.replace_lane(
        soft,
        3,
        load<i32>(taintTable + ((<usize>i32x4.extract_lane(sets, 3)) << 2)),
      );
      verdict = v128.or(verdict, v128.and(i32x4.lt_s(soft, zeroes), i32x4.splat(VERDICT_TAINT)));
    }
    if (mask !== 0) {
      const bytes = i32x4.extend_low_i16x8_u(
        i16x8.extend_low_i8x16_u(v128.load32_zero(mask + <usize>i)),
      );
      verdict = v128.or(verdict, i32x4.shl(bytes, VERDICT_MASK_SHIFT));
    }
    for (let r = 0; r < resources; r++) {
      const amount = load<f64>(requests + ((<usize>r) << 3));
      if (amount === 0) continue;
      const request = f64x2.splat(amount);
      const column = stride * <usize>r + at8;
      const low = f64x2.lt(f64x2.sub(v128.load(alloc + column), v128.load(used + column)), request);
      const high = f64x2.lt(
        f64x2.sub(v128.load(alloc + column, 16), v128.load(used + column, 16)),
        request,
      );
      verdict = v128.or(verdict, v128.and(narrow(low, high), i32x4.splat(1 << r)));
    }
    verdict = v128.and(verdict, counting);
    v128.store(verdicts + at4, verdict);

    const fits = i32x4.eq(verdict, zeroes);
    if (!v128.any_true(fits)) {
      v128.store(scores + at4, i32x4.splat(-1));
      continue;
    }
    feasible += popcnt(i32x4.bitmask(fits));
    if (taintTable !== 0) {
      const counted = v128.and(soft, fits);
      maxTaints = max(maxTaints, largest(counted));
    }
    if (preferred !== 0) {
      const counted = v128.and(v128.load(preferred + at4), fits);
      maxPreferred = max(maxPreferred, largest(counted));
    }

    const memoryAt = stride + at8;
    const cpu0 = v128.load(alloc + at8);
    const cpu1 = v128.load(alloc + at8, 16);
    const memory0 = v128.load(alloc + memoryAt);
    const memory1 = v128.load(alloc + memoryAt, 16);
    let low = f64x2.splat(0);
    let high = f64x2.splat(0);
    if (fitWeight !== 0) {
      low = leastAllocated(
        cpu0,
        f64x2.add(v128.load(nonzero + at8), cpuNonzero),
        memory0,
        f64x2.add(v128.load(nonzero + memoryAt), memoryNonzero),
      );
      high = leastAllocated(
        cpu1,
        f64x2.add(v128.load(nonzero + at8, 16), cpuNonzero),
        memory1,
        f64x2.add(v128.load(nonzero + memoryAt, 16), memoryNonzero),
      );
      low = f64x2.mul(low, fitFactor);
      high = f64x2.mul(high, fitFactor);
    }
    if (balanceWeight !== 0) {
      let balance0 = balanced(
        cpu0,
        f64x2.add(v128.load(used + at8), cpuRequest),
        memory0,
        f64x2.add(v128.load(used + memoryAt), memoryRequest),
      );
      let balance1 = balanced(
        cpu1,
        f64x2.add(v128.load(used + at8, 16), cpuRequest),
        memory1,
        f64x2.add(v128.load(used + memoryAt, 16), memoryRequest),
      );
      if (byChange) {
        balance0 = balanceChange(
          balance0,
          balanced(cpu0, v128.load(used + at8), memory0, v128.load(used + memoryAt)),
        );
        balance1 = balanceChange(
          balance1,
          balanced(cpu1, v128.load(used + at8, 16), memory1, v128.load(used + memoryAt, 16)),
        );
      }
      low = f64x2.add(low, f64x2.mul(balance0, balanceFactor));
      high = f64x2.add(high, f64x2.mul(balance1, balanceFactor));
    }
    let score = v128.shuffle<i32>(
      i32x4.trunc_sat_f64x2_s_zero(low),
      i32x4.trunc_sat_f64x2_s_zero(high),
      0,
      1,
      4,
      5,
    );
    if (extra !== 0) score = i32x4.add(score, v128.load(extra + at4));
    v128.store(scores + at4, v128.bitselect(score, i32x4.splat(-1), fits));
  }
}

/** Adds the scores that depend on the maximum over all feasible rows. */
function addNormalizedScores(header: usize, pod: usize, from: i32, to: i32): void {
  const taints = <usize>word(header, HEADER_TAINTS);
  const scores = <usize>word(header, HEADER_SCORE);
  const taintTable = <usize>word(pod, POD_TAINTS);
  const preferred = <usize>word(pod, POD_PREFERRED);
  const taintWeight = <i32>word(pod, POD_WEIGHT_TAINTS);
  const affinityWeight = <i32>word(pod, POD_WEIGHT_AFFINITY);
  if (maxTaints === 0 && maxPreferred === 0) addToFeasible(scores, from, to, 100 * taintWeight);
  else
    for (let i = from; i < to; i++) {
      const at = (<usize>i) << 2;
      const score = load<i32>(scores + at);
      if (score < 0) continue;
      let taint = 100;
      if (maxTaints > 0)
        taint =
          100 - (100 * load<i32>(taintTable + ((<usize>load<i32>(taints + at)) << 2))) / maxTaints;
      let affinity = 0;
      if (maxPreferred > 0) affinity = (100 * load<i32>(preferred + at)) / maxPreferred;
      store<i32>(scores + at, score + taint * taintWeight + affinity * affinityWeight);
    }
  trackBest(scores, from, to);
}

/** Adds rows to the running best score and its ties. */
function trackBest(scores: usize, from: i32, to: i32): void {
  const score = bestScore(scores, from, to);
  if (score < 0 || score < best) return;
  if (score > best) ties = 0;
  best = score;
  ties += countScore(scores, from, to, score);
}

/** Whether the pod's inputs equal the previous pod's. */
function equalsPreviousPod(pod: usize): bool {
  for (let at: usize = POD_INPUTS << 2; at < <usize>POD_BYTES; at += 4)
    if (load<u32>(pod + at) !== load<u32>(pod - POD_BYTES + at)) return false;
  return true;
}

/**
 * Updates the previous pod's results, in which only its chosen row can have changed. Returns false
 * if that affects normalization.
 */
function rescoreChosen(header: usize, pod: usize, rows: i32): bool {
  if (chosen < 0) return true;
  const scores = <usize>word(header, HEADER_SCORE);
  const from = chosen & ~3;
  for (let i = from; i < from + 4; i++) {
    const score = load<i32>(scores + ((<usize>i) << 2));
    if (score < 0) continue;
    feasible--;
    if (score === best) ties--;
  }
  filterAndScore(header, pod, from, from + 4, scores);
  if (load<i32>(scores + ((<usize>chosen) << 2)) < 0 && (maxTaints > 0 || maxPreferred > 0))
    return false;
  const hasOtherTies = ties > 0;
  addNormalizedScores(header, pod, from, from + 4);
  if (hasOtherTies) return true;
  best = -1;
  ties = 0;
  trackBest(scores, 0, rows);
  return true;
}

function resetTotals(): void {
  feasible = 0;
  maxTaints = 0;
  maxPreferred = 0;
  best = -1;
  ties = 0;
}

/**
 * Counts the feasible rows, and finds the maxima by which taint and affinity scores are normalized.
 */
function findMaxima(header: usize, pod: usize, from: i32, to: i32, scores: usize): void {
  const taints = <usize>word(header, HEADER_TAINTS);
  const taintTable = <usize>word(pod, POD_TAINTS);
  const preferred = <usize>word(pod, POD_PREFERRED);
  feasible += countFeasible(scores, from, to);
  if (taintTable === 0 && preferred === 0) return;
  for (let i = from; i < to; i++) {
    const at = (<usize>i) << 2;
    if (load<i32>(scores + at) < 0) continue;
    if (taintTable !== 0)
      maxTaints = max(maxTaints, load<i32>(taintTable + ((<usize>load<i32>(taints + at)) << 2)));
    if (preferred !== 0) maxPreferred = max(maxPreferred, load<i32>(preferred + at));
  }
}

/** Rejects the other rows in the group of four that contains `only`. */
function rejectOthers(header: usize, only: i32): void {
  const scores = <usize>word(header, HEADER_SCORE);
  const from = only & ~3;
  for (let i = from; i < from + 4; i++) if (i !== only) store<i32>(scores + ((<usize>i) << 2), -1);
}

function scheduleOne(header: usize, pod: usize, commit: bool, isRepeat: bool): void {
  const scores = <usize>word(header, HEADER_SCORE);
  const topology = <usize>word(pod, POD_TOPOLOGY);
  const only = <i32>word(pod, POD_ONLY) - 1;
  const from = only < 0 ? 0 : only & ~3;
  const rows = only < 0 ? <i32>word(header, HEADER_ROWS) : from + 4;
  if (topology !== 0) {
    // A placement changes every row's topology score, but only one row's base score.
    const base = <usize>word(topology, TOPOLOGY_BASE);
    if (!isRepeat) filterAndScore(header, pod, 0, rows, base);
    else if (chosen >= 0) filterAndScore(header, pod, chosen & ~3, (chosen & ~3) + 4, base);
    resetTotals();
    applyTopology(topology, base, scores, rows);
    findMaxima(header, pod, 0, rows, scores);
    addNormalizedScores(header, pod, 0, rows);
  } else if (!isRepeat || !rescoreChosen(header, pod, rows)) {
    resetTotals();
    filterAndScore(header, pod, from, rows, scores);
    if (only >= 0) {
      resetTotals();
      rejectOthers(header, only);
      findMaxima(header, pod, from, rows, scores);
    }
    addNormalizedScores(header, pod, from, rows);
  }

  chosen = ties > 0 ? findScore(scores, from, rows, best, word(pod, POD_RANDOM) % <u32>ties) : -1;
  put(pod, POD_ROW, chosen);
  put(pod, POD_FEASIBLE, feasible);
  put(pod, POD_TIES, ties);
  put(pod, POD_BEST, best);
  if (!commit || chosen < 0) return;
  if (topology !== 0) addPlaced(topology, chosen);

  const resources = <i32>word(header, HEADER_RESOURCES);
  const stride = <usize>word(header, HEADER_STRIDE);
  const used = <usize>word(header, HEADER_USED);
  const nonzero = <usize>word(header, HEADER_NONZERO);
  const requests = pod + POD_REQUEST_BYTE;
  const at = (<usize>chosen) << 3;
  for (let r = 0; r < resources; r++) {
    const cell = used + stride * <usize>r + at;
    store<f64>(cell, load<f64>(cell) + load<f64>(requests + ((<usize>r) << 3)));
  }
  store<f64>(nonzero + at, load<f64>(nonzero + at) + load<f64>(pod + POD_NONZERO_BYTE));
  store<f64>(
    nonzero + stride + at,
    load<f64>(nonzero + stride + at) + load<f64>(pod + POD_NONZERO_BYTE + 8),
  );
}

/**
 * Picks a row for each of `count` consecutive pods at `pods`. With `commit`, a pod's requests are
 * added to its row before the next is evaluated. For a pod that equals the previous one, only the
 * previously chosen row is evaluated again.
 */
export function schedule(header: usize, pods: usize, count: i32, commit: bool): void {
  for (let p = 0; p < count; p++) {
    const pod = pods + <usize>p * POD_BYTES;
    scheduleOne(header, pod, commit, p > 0 && word(pod, POD_ONLY) === 0 && equalsPreviousPod(pod));
  }
}
