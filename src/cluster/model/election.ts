// While etcd elects a leader, the API server fails requests with etcd's message and code 500. A
// start must outlast that.
import { StatusError } from "../../api/status.ts";
import { retry } from "../../platform/time/wait.ts";

const isElectionError = (error: unknown): boolean =>
  error instanceof StatusError &&
  /^etcdserver: (request timed out|no leader|leader changed)/.test(error.message);

/**
 * Repeats requests for up to a minute. They must be idempotent, because a write that timed out may
 * have been applied.
 */
export const retryDuringElection = <T>(work: () => Promise<T>): Promise<T> =>
  retry(work, { interval: 200, timeout: 60_000, isRetriable: isElectionError });
