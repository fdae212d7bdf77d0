// @integration
import { expect, test } from "bun:test";
import { unknownError } from "../../api/status.ts";
import { retryDuringElection } from "./election.ts";

/** A request that fails once with this message. */
function failingOnce(message: string): () => Promise<string> {
  let attempts = 0;
  return () => (++attempts === 1 ? Promise.reject(unknownError(message)) : Promise.resolve("done"));
}

test.each([
  "etcdserver: request timed out",
  "etcdserver: request timed out, possibly due to connection lost",
  "etcdserver: request timed out, possibly due to previous leader failure",
  "etcdserver: no leader",
  "etcdserver: leader changed",
])("a request is repeated after '%s'", async (message) => {
  expect(await retryDuringElection(failingOnce(message))).toBe("done");
});

test.each(["etcdserver: mvcc: database space exceeded", "failed calling webhook"])(
  "a request fails with '%s'",
  async (message) => {
    await expect(retryDuringElection(failingOnce(message))).rejects.toThrow(message);
  },
);
