import { expect, test } from "bun:test";
import { queryPeerVersions } from "./peer-versions.ts";

test("a slow API server is retried with a longer timeout, one that is down is not, and a silent one is reported", async () => {
  const needs: Record<string, number> = {
    fast: 10,
    slow: 5000,
    frozen: Number.POSITIVE_INFINITY,
    down: Number.POSITIVE_INFINITY,
  };
  const requests: string[] = [];
  const { versions, unresponsive } = await queryPeerVersions(Object.keys(needs), {
    async version(server, timeout) {
      requests.push(server);
      if (needs[server]! > timeout) throw new Error("timeout");
      return "v1.37.3";
    },
    isListening: async (server) => server !== "down",
  });
  expect([Object.keys(versions), unresponsive]).toEqual([["fast", "slow"], ["frozen"]]);
  expect(requests.sort()).toEqual(["down", "fast", "frozen", "frozen", "slow", "slow"]);
});
