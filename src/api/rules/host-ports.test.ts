import { expect, test } from "bun:test";
import type * as coreV1 from "../gen/core/v1.ts";
import { hostPorts, portsConflict } from "./host-ports.ts";

const port = (hostIP?: string, protocol?: coreV1.Protocol): coreV1.ContainerPort => ({
  containerPort: 1,
  hostPort: 80,
  hostIP,
  protocol,
});

test("containers and sidecars take ports of their node, init containers do not", () => {
  const ports = [port(), { containerPort: 81 }];
  const spec: coreV1.PodSpec = {
    containers: [{ name: "a", ports }],
    initContainers: [
      { name: "b", ports: [port("10.0.0.1", "UDP")], restartPolicy: "Always" },
      { name: "c", ports },
    ],
  };
  expect(hostPorts(spec)).toEqual([
    { ip: "10.0.0.1", protocol: "UDP", port: 80 },
    { ip: "0.0.0.0", protocol: "TCP", port: 80 },
  ]);
});

test.each([
  [port(), port("10.0.0.1"), true],
  [port("10.0.0.1"), port("10.0.0.1"), true],
  [port("10.0.0.1"), port("10.0.0.2"), false],
  [port(), port("", "UDP"), false],
  // Upstream does not treat "::" as a wildcard.
  [port("::"), port("10.0.0.1"), false],
])("whether %j and %j conflict", (a, b, expected) => {
  const [ours, theirs] = [a, b].map(
    (p) => hostPorts({ containers: [{ name: "a", ports: [p] }] })[0]!,
  ) as [never, never];
  expect(portsConflict(ours, theirs)).toBe(expected);
  expect(portsConflict(theirs, ours)).toBe(expected);
});
