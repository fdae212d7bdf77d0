// The messages between threads.ts and worker.ts.
import type { Questions, Tasks } from "./tasks.ts";

/** How a task or a question ended. */
export type Outcome = { value: unknown } | { message: string; code: string | undefined };

export type ToThread =
  | { type: "start"; taskId: number; task: keyof Tasks; request: unknown }
  | { type: "answer"; questionId: number; outcome: Outcome };

export type FromThread =
  | { type: "ask"; taskId: number; questionId: number; question: keyof Questions; offset: number }
  | { type: "end"; taskId: number; outcome: Outcome };

export async function outcomeOf(work: () => Promise<unknown>): Promise<Outcome> {
  try {
    return { value: await work() };
  } catch (error) {
    // Cloning an Error would drop its code.
    return {
      message: String((error as Error).message ?? error),
      code: (error as NodeJS.ErrnoException).code,
    };
  }
}

export function settle({ resolve, reject }: PromiseWithResolvers<unknown>, outcome: Outcome): void {
  if ("value" in outcome) resolve(outcome.value);
  else reject(Object.assign(new Error(outcome.message), { code: outcome.code }));
}
