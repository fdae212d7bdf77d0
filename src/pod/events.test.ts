import { expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import { createdMessage, imagePresentMessage, startedMessage } from "./events.ts";
import { probePortError } from "./ports.ts";

const PRESENT = 'Container image "app:1" already present on machine';
const before135 = [PRESENT, "Created container: c", "Started container c"];
const since135 = [
  `${PRESENT} and can be accessed by the pod`,
  "Container created",
  "Container started",
];
const NOT_A_NUMBER = 'strconv.Atoi: parsing "web": invalid syntax';
const NOT_FOUND = 'port "web" not found';

test.each([
  ["1.33", before135, NOT_A_NUMBER],
  ["1.34", before135, NOT_A_NUMBER],
  ["1.35", since135, NOT_A_NUMBER],
  ["1.36", since135, NOT_A_NUMBER],
  ["1.37", since135, NOT_FOUND],
  ["1.38", since135, NOT_FOUND],
] as const)("a container's events have the wording of %s", (version, start, unknownPort) => {
  const gates = new FeatureGates({}, version);
  expect([
    imagePresentMessage("app:1", gates),
    createdMessage("c", gates),
    startedMessage("c", gates),
  ]).toEqual(start);
  expect(probePortError({ httpGet: { port: "web" } }, { name: "c" }, gates)).toBe(unknownPort);
});
