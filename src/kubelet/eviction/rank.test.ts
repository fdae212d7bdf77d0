import { expect, test } from "bun:test";
import { makePod } from "../../pod/testing.ts";
import { evictionMessage, type PodUsage, rankForEviction } from "./rank.ts";

const MIB = 2 ** 20;

const use = (
  name: string,
  memory: number | undefined,
  request?: string,
  priority = 0,
): PodUsage => ({
  pod: makePod(
    {
      priority,
      containers: [
        {
          name: "c",
          image: "i",
          ...(request ? { resources: { requests: { memory: request } } } : {}),
        },
      ],
    },
    { name },
  ),
  ...(memory === undefined ? {} : { memory: memory * MIB }),
  processes: memory,
  disk: { bytes: (memory ?? 0) * MIB, inodes: 1 },
  containers: memory === undefined ? [] : [{ name: "c", memory: memory * MIB }],
});

const names = (uses: PodUsage[], signal: Parameters<typeof rankForEviction>[1]) =>
  rankForEviction(uses, signal).map((u) => u.pod.metadata.name);

test("pods are ranked by exceeding requests, then priority, then excess usage", () => {
  const uses = [
    use("within", 900, "1Gi", -10),
    use("important", 500, undefined, 100),
    use("small", 100),
    use("large", 200, "50Mi"),
    use("unknown", undefined),
  ];
  expect(names(uses, "memory.available")).toEqual([
    "unknown",
    "large",
    "small",
    "important",
    "within",
  ]);
});

test("PID pressure ranks by priority first", () => {
  expect(
    names([use("many", 50, undefined, 1), use("few", 2), use("some", 10)], "pid.available"),
  ).toEqual(["some", "few", "many"]);
});

test("the eviction message names the resource and the pod's usage", () => {
  const threshold = { signal: "memory.available", value: 0.1, gracePeriod: 0 } as const;
  const seen = { "memory.available": { available: 64 * MIB, capacity: 1000 * MIB } };
  expect(evictionMessage(use("p", 200, "50Mi"), threshold, seen)).toEqual({
    message:
      "The node was low on resource: memory. Threshold quantity: 100Mi, available: 64Mi. " +
      "Container c was using 200Mi, request is 50Mi, has larger consumption of memory. ",
    annotations: {
      offending_containers: "c",
      offending_containers_usage: "200Mi",
      starved_resource: "memory",
    },
  });
});
