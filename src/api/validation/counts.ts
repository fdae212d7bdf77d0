// Validates the counters in a workload's status.
import type { Errors } from "./errors.ts";

type CounterName<T> = { [K in keyof T]-?: T[K] extends number | undefined ? K : never }[keyof T] &
  string;

interface WithStatus<T> {
  readonly status?: T;
}

/** Requires the counters to be non-negative. */
export function validateCounts<T>(
  { status }: WithStatus<T>,
  names: readonly CounterName<T>[],
  errors: Errors,
): void {
  for (const name of names)
    errors.nonNegative(`status.${name}`, status?.[name] as number | undefined);
}

interface Replicas {
  readonly replicas?: number;
  readonly readyReplicas?: number;
  readonly availableReplicas?: number;
}

/**
 * No count may exceed the replicas, and available replicas may not exceed ready ones.
 * @param otherCounters the counts other than ready and available
 * @param readyFieldName the name of the ready count in this kind's error
 */
export function validateReplicas<T extends Replicas>(
  { status }: WithStatus<T>,
  otherCounters: readonly CounterName<T>[],
  errors: Errors,
  readyFieldName = "readyReplicas",
): void {
  const { replicas: all = 0, readyReplicas = 0, availableReplicas = 0 } = status ?? {};
  errors.nonNegative("status.replicas", all);
  for (const name of [...otherCounters, "readyReplicas", "availableReplicas"] as const) {
    const count = (status?.[name] ?? 0) as number;
    errors.nonNegative(`status.${name}`, count);
    if (count > all)
      errors.invalid(`status.${name}`, count, "cannot be greater than status.replicas");
  }
  if (availableReplicas > readyReplicas)
    errors.invalid(
      "status.availableReplicas",
      availableReplicas,
      `cannot be greater than ${readyFieldName}`,
    );
}

type WithCollisionCount = WithStatus<{ readonly collisionCount?: number }>;

/**
 * collisionCount cannot decrease: it is hashed into revision names, so a reused value would collide
 * again.
 */
export function validateCollisionCount(
  { status }: WithCollisionCount,
  old: WithCollisionCount | undefined,
  errors: Errors,
): void {
  const [count, oldCount] = [status?.collisionCount, old?.status?.collisionCount];
  errors.nonNegative("status.collisionCount", count);
  if (oldCount !== undefined && (count === undefined || count < oldCount))
    errors.invalid("status.collisionCount", count ?? 0, "cannot be decremented");
}
