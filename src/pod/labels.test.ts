import { expect, test } from "bun:test";
import { containerAnnotations, containerHash, matchesHash } from "./labels.ts";
import { makePod } from "./testing.ts";

test("a container's hash matches upstream's", () => {
  const container = { name: "c", image: "kubun.dev/bun" };
  expect(containerHash(container)).toBe("3a03367");
  expect(["3a03367", "", "1"].map((hash) => matchesHash(hash, container))).toEqual([
    true,
    true,
    false,
  ]);
});

test("the ports annotation has upstream's order of fields", () => {
  const container = {
    name: "c",
    ports: [{ protocol: "TCP" as const, containerPort: 80, hostPort: 8080 }],
  };
  expect(containerAnnotations(makePod({}), container, 0)["io.kubernetes.container.ports"]).toBe(
    '[{"hostPort":8080,"containerPort":80,"protocol":"TCP"}]',
  );
});
