import type { FunctionComponent } from "preact";
import type { KubeObject } from "../../../api/object.ts";
import { outcomeOf } from "../client/outcome.ts";
import { patch } from "../client/write.ts";
import { pathOf } from "../model/kind.ts";
import type { Patch } from "../model/rollout.ts";
import type { TabProps } from "../ui/tab.ts";

export interface ActionProps<T = KubeObject> extends TabProps<T> {
  /** The label of the action's button. */
  verb: string;
  /** Closes the dialog. The message reports the result if the action ran. */
  close(message?: string): void;
  /** Replaces `object`, which is the version that the user reviews, with the latest. */
  refresh?(): void;
}

export type ActionDialog = FunctionComponent<ActionProps<never>>;

export const objectPath = ({ kind, object: { metadata } }: TabProps): string =>
  pathOf(kind, metadata.namespace, metadata.name);

/**
 * Patches the action's object, unless one of `fields` has changed since the user saw it.
 * @param stored begins the message that is returned
 */
export async function patchObject(
  action: TabProps,
  change: Patch,
  stored: string,
  fields: readonly string[] = [],
): Promise<string> {
  await patch(objectPath(action), change, { reviewed: action.object, fields });
  return outcomeOf(action, stored);
}
