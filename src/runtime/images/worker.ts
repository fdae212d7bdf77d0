// The entry point of a thread that runs tasks.ts. Its tasks interleave, so one that waits for a
// download delays no other.
import { type Questions, tasks } from "./tasks.ts";
import { type FromThread, outcomeOf, settle, type ToThread } from "./thread-messages.ts";

declare const self: Worker;

const unanswered = new Map<number, PromiseWithResolvers<unknown>>();
let nextQuestionId = 0;

const send = (message: FromThread): void => self.postMessage(message);

function questionsOf(taskId: number): Questions {
  const ask = <T>(question: keyof Questions, offset = 0): Promise<T> => {
    const questionId = nextQuestionId++;
    const answer = Promise.withResolvers<unknown>();
    unanswered.set(questionId, answer);
    send({ type: "ask", taskId, questionId, question, offset });
    return answer.promise as Promise<T>;
  };
  return { bytesAfter: (offset) => ask("bytesAfter", offset), lowerDirs: () => ask("lowerDirs") };
}

self.onmessage = async ({ data }: MessageEvent<ToThread>) => {
  if (data.type === "answer") {
    settle(unanswered.get(data.questionId)!, data.outcome);
    unanswered.delete(data.questionId);
    return;
  }
  const { taskId, task, request } = data;
  send({
    type: "end",
    taskId,
    outcome: await outcomeOf(() => tasks[task](request as never, questionsOf(taskId))),
  });
};
