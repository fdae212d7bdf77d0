// Runs tasks.ts in worker threads, because the runtime shares its thread with the kubelet. Threads
// exist only while there is work.
import { availableParallelism } from "node:os";
import { startThread } from "../../platform/threads.ts";
import type { Questions, Tasks } from "./tasks.ts";
import { type FromThread, outcomeOf, settle, type ToThread } from "./thread-messages.ts";

const MAX_THREADS = 4;
/** Milliseconds after which a thread without tasks exits. */
const IDLE_TIMEOUT = 2000;

interface RunningTask {
  result: PromiseWithResolvers<unknown>;
  questions: Questions | undefined;
}

const threads = new Set<Thread>();
let nextTaskId = 0;

class Thread {
  readonly #worker = startThread("runtime/images/worker.ts", {
    name: "layers",
  });
  readonly #tasks = new Map<number, RunningTask>();
  #idleTimer: ReturnType<typeof setTimeout> | undefined;

  constructor() {
    this.#worker.onmessage = ({ data }: MessageEvent<FromThread>) => void this.#receive(data);
    this.#worker.onerror = ({ message }) => this.#exit(message);
    threads.add(this);
  }

  get load(): number {
    return this.#tasks.size;
  }

  run(task: keyof Tasks, request: unknown, questions: Questions | undefined): Promise<unknown> {
    clearTimeout(this.#idleTimer);
    this.#worker.ref?.();
    const taskId = nextTaskId++;
    const result = Promise.withResolvers<unknown>();
    this.#tasks.set(taskId, { result, questions });
    this.#send({ type: "start", taskId, task, request });
    return result.promise;
  }

  async #receive(message: FromThread): Promise<void> {
    const task = this.#tasks.get(message.taskId);
    if (message.type === "ask") {
      // A stream reads ahead, so a task that has failed may still ask.
      const answer = () =>
        task?.questions?.[message.question](message.offset) ??
        Promise.reject(new Error("the task has ended"));
      return this.#send({
        type: "answer",
        questionId: message.questionId,
        outcome: await outcomeOf(answer),
      });
    }
    if (task !== undefined) settle(task.result, message.outcome);
    this.#tasks.delete(message.taskId);
    if (this.#tasks.size > 0) return;
    this.#worker.unref?.();
    this.#idleTimer = setTimeout(() => this.#exit("idle"), IDLE_TIMEOUT).unref();
  }

  #send(message: ToThread): void {
    if (threads.has(this)) this.#worker.postMessage(message);
  }

  #exit(reason: string): void {
    threads.delete(this);
    this.#worker.terminate();
    for (const { result } of this.#tasks.values())
      result.reject(new Error(`the thread that unpacks layers failed: ${reason}`));
    this.#tasks.clear();
  }
}

function leastBusyThread(): Thread {
  const [best] = [...threads].sort((a, b) => a.load - b.load);
  const isFull = threads.size >= Math.min(MAX_THREADS, availableParallelism());
  return best !== undefined && (best.load === 0 || isFull) ? best : new Thread();
}

/** Rejects with an Error that has the message and the `code` of the task's. */
export function runInThread<K extends keyof Tasks>(
  task: K,
  request: Parameters<Tasks[K]>[0],
  questions?: Questions,
): ReturnType<Tasks[K]> {
  return leastBusyThread().run(task, request, questions) as ReturnType<Tasks[K]>;
}
