import type { FunctionComponent } from "preact";
import type { KubeObject } from "../../../api/object.ts";
import { sendJson } from "../client/api.ts";
import { pathOf } from "../model/kind.ts";
import type { Patch } from "../model/rollout.ts";
import type { TabProps } from "../ui/tab.ts";

export interface ActionProps<T = KubeObject> extends TabProps<T> {
  /** The label of the action's button. */
  verb: string;
  /** Closes the dialog. The message reports the result if the action ran. */
  close(message?: string): void;
}

export type ActionDialog = FunctionComponent<ActionProps<never>>;

export const objectPath = ({ kind, object: { metadata } }: TabProps): string =>
  pathOf(kind, metadata.namespace, metadata.name);

export const patch = (path: string, { type, body }: Patch): Promise<unknown> =>
  sendJson("PATCH", path, body, { type: `application/${type}-patch+json` });
