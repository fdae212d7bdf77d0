// The steps of a write whose cost grows with the object. Each is a pure function
// of JSON values, so it runs the same on the main thread and in the worker.

import { jsonSerializer } from "../../api/codec/serializer.ts";
import type { Features } from "../../api/features/gates.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import { inSlice, SliceEnd } from "../../api/known-parts.ts";
import type { GroupVersionKind, KubeObject } from "../../api/object.ts";
import { type Status, StatusError } from "../../api/status.ts";
import type { PatchType } from "../../client/transport.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { MutableObject } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import { checkResultSize } from "../offload/outcome.ts";
import { taskThread } from "../offload/thread.ts";
import { isLarge, isLargeChange, isLargeRequestBody } from "../offload/weight.ts";
import { type Body, decodeBody, type RequestScope, unchangedSpec } from "./body.ts";
import { validateWrite } from "./checks.ts";
import { managedFieldsOf, serverSideApply } from "./managed.ts";
import {
  type Conversions,
  catchConversionRequest,
  type ResultOrConversionRequest,
  withConversions,
} from "./manager-versions.ts";
import { patchObject } from "./patch.ts";
import type { Resources } from "./registry.ts";

interface Patch {
  readonly type: PatchType;
  readonly current: KubeObject | undefined;
  readonly body: Body;
  readonly subresource: string | undefined;
}

interface Update {
  readonly live: KubeObject | undefined;
  readonly next: MutableObject;
  readonly subresource: string;
  readonly time: string;
  readonly conversions: Conversions;
}

export const tasks = {
  decode: (
    scope: RequestScope,
    { body, equivalentVersions }: { body: Body; equivalentVersions?: readonly string[] },
  ): MutableObject => decodeBody(scope, body, equivalentVersions),
  patch: (
    scope: RequestScope,
    { type, current, body, subresource, conversions }: Patch & { conversions: Conversions },
  ): ResultOrConversionRequest<MutableObject> =>
    catchConversionRequest(() =>
      type === "apply"
        ? serverSideApply(scope, current, body, subresource, conversions)
        : patchObject(scope, type, current!, body, subresource),
    ),
  managedFields: (scope: RequestScope, { live, next, subresource, time, conversions }: Update) =>
    catchConversionRequest(() =>
      managedFieldsOf(scope, live, next, subresource, time, conversions),
    ),
  check: validateWrite,
};

type Tasks = typeof tasks;

/** The message that asks the worker thread to run one of {@link tasks}. */
export interface TaskMessage {
  readonly task: keyof Tasks;
  readonly kind: GroupVersionKind;
  /** The CRD of a custom kind, as JSON. */
  readonly definition: string | undefined;
  readonly features: Features;
  readonly context: Pick<RequestContext, "user" | "fieldManager" | "fieldValidation" | "force">;
  readonly input: { readonly json: string } | { readonly value: unknown };
}

/** A task's outcome. Warnings are returned with errors too. */
export type TaskResult = { readonly warnings: readonly string[] } & (
  | { readonly value: unknown }
  | { readonly status: Status }
);

/**
 * Runs a task: at once if its input is not `large`, in slices if it is a small change to a custom
 * resource, and otherwise in the worker.
 */
export function runTask<Name extends keyof Tasks>(
  name: Name,
  scope: Parameters<Tasks[Name]>[0],
  input: Parameters<Tasks[Name]>[1],
  large: boolean,
): ReturnType<Tasks[Name]> | Promise<Awaited<ReturnType<Tasks[Name]>>> {
  const run = tasks[name] as (scope: RequestScope, input: unknown) => ReturnType<Tasks[Name]>;
  // The worker knows only built-in kinds and kinds defined by a CRD. Kinds registered
  // programmatically stay on the main thread.
  if (!large || !(scope.info.definition || kindOf(scope.info) === scope.info))
    return run(scope, input);
  const offload = () => inWorker(name, scope, input, () => run(scope, input));
  const isDivisible = scope.info.definition && !(name === "patch" && copies(input as Patch));
  return (isDivisible ? inSlices(scope, input, run, offload) : offload()) as Promise<never>;
}

/** The largest object needs fewer, unless other requests make it forget its results. */
const MAX_SLICES = 1000;

/** Repeats a task until it ends within a slice. Each attempt skips the parts that are done. */
async function inSlices(
  scope: RequestScope,
  input: unknown,
  run: (scope: RequestScope, input: unknown) => unknown,
  offload: () => Promise<unknown>,
): Promise<unknown> {
  for (let slice = 0; slice < MAX_SLICES && !isLargeChange(input); slice++) {
    const warnings: string[] = [];
    const context = { ...scope.context, warn: (text: string) => void warnings.push(text) };
    try {
      return inSlice(() => run({ ...scope, context }, input));
    } catch (error) {
      if (!(error instanceof SliceEnd)) throw error;
      warnings.length = 0;
      if (!error.canResume) break;
    } finally {
      for (const text of warnings) scope.context.warn?.(text);
    }
    await nextTurn();
    scope.context.markActive?.();
  }
  return offload();
}

/**
 * JSON is many times faster to write than a structured clone, but does not tell a BigInt from a
 * large number.
 */
function inputOf(value: unknown): TaskMessage["input"] {
  const { text, hasLongIntegers } = jsonSerializer.encodeWithReport(value);
  return hasLongIntegers ? { value } : { json: text };
}

async function inWorker(
  task: keyof Tasks,
  { info, context, gates }: RequestScope,
  input: unknown,
  runHere: () => unknown,
): Promise<unknown> {
  const { user, fieldManager, fieldValidation, force } = context;
  const message = (): TaskMessage => ({
    task,
    kind: { group: info.group, version: info.version, kind: info.kind },
    definition: info.definition && stringifyJson(info.definition),
    features: gates.features,
    context: { user, fieldManager, fieldValidation, force },
    input: inputOf(input),
  });
  // Serializing the input and deserializing the result are expensive, so yield to the event loop
  // before and after.
  await nextTurn();
  const withoutThread = async (): Promise<TaskResult> => ({
    warnings: [],
    value: checkResultSize(await runHere()),
  });
  const result = (await taskThread.run(user.name, message, withoutThread)) as TaskResult;
  await nextTurn();
  context.markActive?.();
  for (const text of result.warnings) context.warn?.(text);
  if ("status" in result) throw new StatusError(result.status);
  return result.value;
}

/** Runs {@link decodeBody}, in the worker thread if the body is large. */
export const decode = (
  scope: RequestScope,
  body: Body,
  equivalentVersions?: readonly string[],
): MutableObject | Promise<MutableObject> =>
  runTask("decode", scope, { body, equivalentVersions }, isLargeRequestBody(body.value));

/**
 * Like {@link decode}, for an update of the status. A caller in this process sends the cached object
 * with another status, whose spec is most of the body.
 */
export async function decodeStatusUpdate(
  scope: RequestScope,
  body: Body,
  cached: KubeObject | undefined,
): Promise<MutableObject> {
  const spec = cached && unchangedSpec(scope.info, cached, body.value);
  if (!spec) return decode(scope, body);
  const value = { ...(body.value as object), spec: undefined };
  const object = await decode(scope, { ...body, value });
  object.spec = spec;
  return object;
}

/** A JSON patch's copy operations can make a small object large. */
const copies = ({ type, body: { value } }: Patch): boolean =>
  type === "json" && Array.isArray(value) && value.some((operation) => operation?.op === "copy");

/**
 * Applies a patch of any type and returns the new object. Runs in the worker thread if the patch or
 * the object is large.
 */
export function patch(
  resources: Resources,
  scope: RequestScope,
  input: Patch,
): MutableObject | Promise<MutableObject> {
  const large = copies(input) || isLargeRequestBody(input.body.value) || isLarge(input.current);
  return withConversions(resources, scope.info, (conversions) =>
    runTask("patch", scope, { ...input, conversions }, large),
  );
}
