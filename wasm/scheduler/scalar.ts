// Filter and score of one row, for CPUs without SIMD. index.ts does the same for four rows at once.

import {
  FLAG_PRESENT,
  FLAG_UNSCHEDULABLE,
  HEADER_ALLOC,
  HEADER_FLAGS,
  HEADER_NONZERO,
  HEADER_RESOURCES,
  HEADER_STRIDE,
  HEADER_TAINTS,
  HEADER_USED,
  HEADER_VERDICT,
  NODE_ANY,
  POD_BALANCE_CHANGE,
  POD_BEST_EFFORT,
  POD_EXTRA,
  POD_IGNORED,
  POD_MASK,
  POD_NODE,
  POD_NONZERO_BYTE,
  POD_REQUEST_BYTE,
  POD_TAINTS,
  POD_TOLERATES_UNSCHEDULABLE,
  POD_WEIGHT_BALANCE,
  POD_WEIGHT_FIT,
  VERDICT_ABSENT,
  VERDICT_MASK_SHIFT,
  VERDICT_NODE_NAME,
  VERDICT_TAINT,
  VERDICT_UNSCHEDULABLE,
} from "./layout";
import { put, word } from "./words";

function balanced(cpu: f64, cpuUsed: f64, memory: f64, memoryUsed: f64): f64 {
  if (cpu === 0 || memory === 0) return 100;
  return floor((1 - abs(min(cpuUsed / cpu, 1) - min(memoryUsed / memory, 1)) * 0.5) * 100);
}

/** A row's amount of a resource, in the columns that a word of the header points to. */
function cell(header: usize, columns: i32, resource: i32, row: i32): f64 {
  return load<f64>(word(header, columns) + word(header, HEADER_STRIDE) * resource + (row << 3));
}

/** Stores the row's verdict, and returns whether the pod fits. */
export function filter(header: usize, pod: usize, row: i32): bool {
  const flags = word(word(header, HEADER_FLAGS), row);
  const node = <i32>word(pod, POD_NODE);
  const taintTable = word(pod, POD_TAINTS);
  const mask = word(pod, POD_MASK);
  let verdict = 0;
  if ((flags & FLAG_PRESENT) === 0) verdict |= VERDICT_ABSENT;
  if ((flags & FLAG_UNSCHEDULABLE) !== 0 && word(pod, POD_TOLERATES_UNSCHEDULABLE) === 0)
    verdict |= VERDICT_UNSCHEDULABLE;
  if (node !== NODE_ANY && node !== row) verdict |= VERDICT_NODE_NAME;
  if (taintTable !== 0 && <i32>word(taintTable, word(word(header, HEADER_TAINTS), row)) < 0)
    verdict |= VERDICT_TAINT;
  if (mask !== 0) verdict |= (<i32>load<u8>(mask + row)) << VERDICT_MASK_SHIFT;
  for (let r = 0; r < <i32>word(header, HEADER_RESOURCES); r++) {
    const request = load<f64>(pod + POD_REQUEST_BYTE + (r << 3));
    if (
      request !== 0 &&
      cell(header, HEADER_ALLOC, r, row) - cell(header, HEADER_USED, r, row) < request
    )
      verdict |= 1 << r;
  }
  verdict &= ~word(pod, POD_IGNORED);
  put(word(header, HEADER_VERDICT), row, verdict);
  return verdict === 0;
}

function leftover(capacity: f64, requested: f64): f64 {
  return capacity !== 0 && requested <= capacity
    ? floor(((capacity - requested) * 100) / capacity)
    : 0;
}

/** The part of a feasible row's score that does not depend on other rows. */
export function baseScore(header: usize, pod: usize, row: i32): i32 {
  const cpu = cell(header, HEADER_ALLOC, 0, row);
  const memory = cell(header, HEADER_ALLOC, 1, row);
  const hasBoth = cpu !== 0 && memory !== 0;

  const left =
    leftover(cpu, cell(header, HEADER_NONZERO, 0, row) + load<f64>(pod + POD_NONZERO_BYTE)) +
    leftover(memory, cell(header, HEADER_NONZERO, 1, row) + load<f64>(pod + POD_NONZERO_BYTE + 8));
  let score = (hasBoth ? floor(left * 0.5) : left) * <f64>word(pod, POD_WEIGHT_FIT);

  if (word(pod, POD_BEST_EFFORT) === 0) {
    const cpuUsed = cell(header, HEADER_USED, 0, row);
    const memoryUsed = cell(header, HEADER_USED, 1, row);
    let balance = balanced(
      cpu,
      cpuUsed + load<f64>(pod + POD_REQUEST_BYTE),
      memory,
      memoryUsed + load<f64>(pod + POD_REQUEST_BYTE + 8),
    );
    if (word(pod, POD_BALANCE_CHANGE) !== 0)
      balance = floor((balance - balanced(cpu, cpuUsed, memory, memoryUsed)) * 0.5 + 75);
    score += balance * <f64>word(pod, POD_WEIGHT_BALANCE);
  }
  const extra = word(pod, POD_EXTRA);
  return <i32>score + (extra === 0 ? 0 : <i32>word(extra, row));
}
