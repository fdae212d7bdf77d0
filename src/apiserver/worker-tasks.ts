// Runs the messages that the worker thread for large requests (worker.ts) receives.

import { parseJson } from "../api/codec/exact.ts";
import { withTypedNumbers } from "../api/codec/typed-numbers.ts";
import { type FeatureGates, gatesOf } from "../api/features/gates.ts";
import type { CustomResourceDefinition } from "../api/gen/apiextensions/v1.ts";
import { kindOf } from "../api/kinds/mod.ts";
import { nameOfKind } from "../api/object.ts";
import { StatusError } from "../api/status.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { type CodecMessage, runCodecTask } from "./offload/codec.ts";
import { checkResultSize } from "./offload/outcome.ts";
import type { ValidationScope } from "./registry/checks.ts";
import type { Strategy } from "./registry/registry.ts";
import type { TaskMessage, TaskResult } from "./registry/tasks.ts";

/**
 * The maximum number of warnings that a task collects. It is already more than fit in a response.
 */
const MAX_WARNINGS = 1000;

type KindAndStrategy = Pick<ValidationScope, "info" | "strategy">;

/** Caches the last CRD's kinds, so that the steps of one write compile its CEL rules only once. */
let cachedCrd:
  | { definition: string; version: KubernetesVersion; kinds: readonly KindAndStrategy[] }
  | undefined;

async function resolveKind(
  { kind, definition }: TaskMessage,
  gates: FeatureGates,
): Promise<KindAndStrategy> {
  if (definition === undefined) {
    const strategies: Readonly<Record<string, Strategy | undefined>> = (
      await import("./gen/strategies.ts")
    ).strategies;
    return { info: kindOf(kind)!, strategy: strategies[nameOfKind(kind)] ?? {} };
  }
  if (cachedCrd?.definition !== definition || cachedCrd.version !== gates.version) {
    const { kindsOf } = await import("./customresources/kind/kind.ts");
    const host = {
      gates,
      isTerminating: () => false,
      sendReview: () => Promise.reject(new Error("tasks do not convert objects")),
    };
    cachedCrd = {
      definition,
      version: gates.version,
      kinds: kindsOf(withTypedNumbers(parseJson(definition) as CustomResourceDefinition), host),
    };
  }
  return cachedCrd.kinds.find(({ info }) => info.version === kind.version)!;
}

async function runTask(message: TaskMessage): Promise<TaskResult> {
  const gates = gatesOf(message.features);
  const [{ tasks }, rules] = await Promise.all([
    import("./registry/tasks.ts"),
    resolveKind(message, gates),
  ]);
  const warnings: string[] = [];
  const warn = (text: string) => void (warnings.length < MAX_WARNINGS && warnings.push(text));
  const scope: ValidationScope = {
    ...rules,
    gates,
    context: { ...message.context, warn },
  };
  const input = "json" in message.input ? JSON.parse(message.input.json) : message.input.value;
  try {
    return { warnings, value: checkResultSize(await tasks[message.task](scope, input)) };
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return { warnings, status: error.status };
  }
}

export type WorkerMessage = TaskMessage | CodecMessage;

export async function runMessage(message: WorkerMessage): Promise<unknown> {
  if ("task" in message) return runTask(message);
  return runCodecTask(message);
}
