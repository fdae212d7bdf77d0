import { expect, test } from "bun:test";
import { containerDevices } from "./devices.ts";

const devices = [{ hostPath: "/dev/zero", containerPath: "/data" }];
const paths = (privileged: boolean) =>
  containerDevices({ devices, linux: { securityContext: { privileged } } }).map((d) => d.path);

test("a container has the devices that it asks for, and a privileged one the host's besides", () => {
  expect(paths(false)).toEqual(["/data"]);
  expect(paths(true)).toContain("/data");
  expect(paths(true)).toContain("/dev/null");
  const own = [{ hostPath: "/dev/zero", containerPath: "/dev/null" }];
  const found = containerDevices({
    devices: own,
    linux: { securityContext: { privileged: true } },
  }).filter((d) => d.path === "/dev/null");
  expect(found.map((d) => d.minor)).toEqual([5]);
});
