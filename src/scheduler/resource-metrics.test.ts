import { expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { podResourceMetrics } from "./resource-metrics.ts";

const requests = { cpu: "500m", memory: "1Ki", "a.test/gpu": "2", "a.test/unused": "0" };
const spec = { containers: [{ name: "c", resources: { requests } }] };
const samplesOf = (changes: Partial<coreV1.Pod>) =>
  podResourceMetrics([{ metadata: { name: "p" }, spec, ...changes }]).match(/resource=".*/g) ?? [];

test("requests are reported in base units", () => {
  expect(
    samplesOf({})
      .map((line) => line.replace(',scheduler=""', ""))
      .sort(),
  ).toEqual([
    'resource="a.test/gpu",unit=""} 2',
    'resource="cpu",unit="cores"} 0.5',
    'resource="memory",unit="bytes"} 1024',
  ]);
});

test("a pod counts until it ends, or until it is deleted without a node", () => {
  const metadata = { name: "p", deletionTimestamp: "2026-01-01T00:00:00Z" };
  expect(samplesOf({ metadata, spec: { ...spec, nodeName: "n" } })).toHaveLength(3);
  expect(samplesOf({ metadata })).toEqual([]);
  expect(samplesOf({ status: { phase: "Succeeded" } })).toEqual([]);
});
