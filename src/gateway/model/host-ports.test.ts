import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { candidatePorts } from "./host-ports.ts";

test.each<[string, object, object, number[], number]>([
  ["asks for a port that is not held", {}, {}, [], 8880],
  ["asks for a held port", {}, {}, [80], 80],
  ["has it already", {}, { podIP: "10.244.0.2" }, [80], 8880],
  ["asks for it on the host's network", { hostNetwork: true }, { podIP: "10.244.0.1" }, [80], 80],
])("the gateway's port if a pod %s", (_, spec, status, held, port) => {
  const containers = [{ ports: [{ hostPort: 80 }] }];
  const pod = { spec: { ...spec, containers }, status } as core.Pod;
  expect(candidatePorts("http", 80, [pod], held)[0]).toBe(port);
});
