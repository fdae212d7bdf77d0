// An edge worker cannot start threads, so the web build runs large tasks on the calling thread.
// They keep their size limits, but cannot be interrupted after a timeout.
import { StatusError } from "../../api/status.ts";
import type { WorkerMessage } from "../worker-tasks.ts";
import type { TaskThread } from "./thread.ts";

export const taskThread: Pick<TaskThread, "run"> = {
  async run(_user, message) {
    const { errorOutcome, runMessage } = await import("../worker-tasks.ts");
    try {
      return await runMessage(message() as WorkerMessage);
    } catch (error) {
      const outcome = errorOutcome(error);
      throw "status" in outcome ? new StatusError(outcome.status) : error;
    }
  },
};
