// Puts what a version could not express back into an object that may have been edited in it.
import { copy, deepEqual, isObject } from "../../api/equal.ts";
import { type Loss, setValueAt, valueAt } from "./losses.ts";
import { type Choice, type Choose, merge } from "./merge.ts";
import type { Content } from "./schema-fit.ts";

/** How often a group of choices is halved. It bounds the conversions for one object. */
const MAX_SPLITS = 6;

/** The edit leaves no place for a value that it could not see. */
export class HiddenPartError extends Error {}

export interface Judge {
  /** The content after a round trip through the other version. */
  roundTrip(content: Content): Content;
  /** Whether the other version still shows the edit. */
  showsEdit(content: Content): boolean;
  /** Why the schema refuses the restored values, if it does. */
  problemOf(content: Content): string | undefined;
}

/** Whether the edit has removed the field's parent. */
const isOrphan = ({ path, parents = 0 }: Loss, edited: Content): boolean =>
  !isObject(valueAt(edited, path.slice(0, Math.max(0, path.length - 1 - parents))));

function withValues(
  edited: Content,
  losses: readonly Loss[],
  restoredValue: (loss: Loss) => unknown,
): Content {
  const result = copy(edited);
  for (const loss of losses) setValueAt(result, loss.path, copy(restoredValue(loss)));
  return result;
}

/** Adds to `taken` as many of the choices as `accepts` allows. */
function takeMost(
  choices: readonly number[],
  taken: Set<number>,
  accepts: () => boolean,
  splits = MAX_SPLITS,
): void {
  if (choices.length === 0) return;
  for (const choice of choices) taken.add(choice);
  if (accepts()) return;
  for (const choice of choices) taken.delete(choice);
  if (choices.length === 1 || splits === 0) return;
  const half = choices.length >> 1;
  takeMost(choices.slice(0, half), taken, accepts, splits - 1);
  takeMost(choices.slice(half), taken, accepts, splits - 1);
}

/**
 * The edit wins over the values that it has changed or removed, and all others return.
 * @param edited the result of the conversion
 * @throws HiddenPartError
 */
export function restored(edited: Content, saved: readonly Loss[], judge: Judge): Content {
  // A copy of an object has its annotations, but no status.
  const losses = saved.filter(({ path }) => path[0] === "spec" || edited.status !== undefined);
  if (losses.length === 0) return edited;
  // The hidden items of a list are not orphans, because the edit knew nothing about them.
  const orphans = new Set(
    losses.filter((loss) => !Array.isArray(loss.value) && isOrphan(loss, edited)),
  );
  const attached = losses.filter((loss) => !orphans.has(loss));
  const kept = withValues(edited, attached, ({ value }) => value);
  if (orphans.size === 0 && judge.showsEdit(kept) && !judge.problemOf(kept)) return kept;

  const base = judge.roundTrip(kept);
  const merged = (choose: Choose): Content =>
    withValues(edited, losses, (loss) => {
      const { path, value, isDropped } = loss;
      if (orphans.has(loss)) return isDropped && choose("orphan") ? value : undefined;
      return merge(valueAt(base, path), value, valueAt(edited, path), choose);
    });
  const choices: Choice[] = [];
  const least = merged((choice) => choices.push(choice) < 0);
  const taken = new Set<number>();
  const candidate = (): Content => {
    let index = 0;
    return merged(() => taken.has(index++));
  };
  const indexesOf = (choice: Choice): number[] =>
    choices.flatMap((each, i) => (each === choice ? [i] : []));

  takeMost(indexesOf("conflict"), taken, () => judge.showsEdit(candidate()));
  const problem = judge.problemOf(candidate());
  if (problem)
    throw new HiddenPartError(`the values that its annotation keeps do not fit: ${problem}`);
  if (taken.size === 0 && !judge.showsEdit(least)) {
    const changed = attached.filter(({ path, value }) => !deepEqual(valueAt(least, path), value));
    const paths = (changed.length > 0 ? changed : attached)
      .slice(0, 3)
      .map(({ path }) => path.join("."));
    throw new HiddenPartError(
      `this edit would lose or expose a hidden part of ${paths.join(", ")}`,
    );
  }
  takeMost(indexesOf("orphan"), taken, () => {
    const content = candidate();
    return judge.showsEdit(content) && !judge.problemOf(content);
  });
  return candidate();
}
