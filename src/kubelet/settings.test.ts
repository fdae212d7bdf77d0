import { expect, test } from "bun:test";
import { kubeletOptions } from "./settings.ts";

type Name = keyof typeof kubeletOptions;

test.each<[Name, string, unknown]>([
  ["nodeLabels", "a=b,c=,", { a: "b", c: "" }],
  [
    "registerWithTaints",
    "a=b:NoSchedule,c:NoExecute,",
    [
      { key: "a", value: "b", effect: "NoSchedule" },
      { key: "c", effect: "NoExecute" },
    ],
  ],
  ["allowedUnsafeSysctls", "net.core.*,", ["net.core.*"]],
  ["evictionHard", "memory.available<1Gi,", { "memory.available": "1Gi" }],
  ["kubeReserved", "cpu=0,memory=1Gi", { cpu: "0", memory: "1Gi" }],
  ["shutdownGracePeriodByPodPriority", "-1=5,", [{ priority: -1, seconds: 5 }]],
  ["memoryThrottlingFactor", "1", 1],
  ["cpuCFSQuotaPeriod", "1ms", 1],
  ["cpuCFSQuotaPeriod", "1s", 1000],
  ["cpuManagerPolicy", "", "none"],
  ["memoryManagerPolicy", "static", "Static"],
  ["cpuManagerPolicyOptions", "", {}],
  ["cpuManagerPolicyOptions", "a=True,b=false", { a: true, b: false }],
  [
    "reservedMemory",
    "0:memory=1Ki,hugepages-2Mi=0;1:memory=2Ki",
    { memory: { 0: 1024, 1: 2048 }, "hugepages-2Mi": { 0: 0 } },
  ],
])("%s accepts %j", (name, text, value) => {
  expect<unknown>(kubeletOptions[name].parse(text)).toEqual(value);
});

test.each<[Name, string[], string]>([
  ["nodeLabels", ["a", "=b"], "key=value pairs"],
  ["registerWithTaints", ["a=b", "a=b:Never"], "key=value:effect"],
  ["evictionHard", ["memory.available"], "SIGNAL<QUANTITY"],
  ["kubeReserved", ["gpu=1"], "not gpu"],
  ["kubeReserved", ["cpu=-1"], "must not be negative"],
  ["shutdownGracePeriodByPodPriority", ["1=5s"], "priority=seconds"],
  ["memoryThrottlingFactor", ["0", "1.1", "half"], "greater than 0 and at most 1"],
  ["cpuCFSQuotaPeriod", ["999us", "1001ms"], "between 1ms and 1s"],
  ["cpuManagerPolicyOptions", ["a=yes"], "option=true"],
  ["reservedMemory", ["memory=1Gi", "0:memory=1Gi,more"], "must be like"],
  ["reservedMemory", ["0:cpu=1"], "not cpu"],
  ["reservedMemory", ["0:memory=-1"], "must not be negative"],
])("%s refuses %j", (name, texts, message) => {
  for (const text of texts) expect(() => kubeletOptions[name].parse(text)).toThrow(message);
});
