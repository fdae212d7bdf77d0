import { afterAll, expect, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { logger } from "../platform/log.ts";
import { emptyRuntimePod, type RuntimeContainer } from "../pod/runtime-pod.ts";
import { ContainerLogLinks, removeDeadLinks } from "./container-log-links.ts";
import { NodePaths } from "./model/node-paths.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-links-"));
afterAll(() => rmSync(dir, { recursive: true }));

/** @param ids the IDs of the pod's containers, newest first */
const pod = (name: string, ...ids: string[]) => ({
  ...emptyRuntimePod("u1", name, "ns"),
  containers: ids.map(
    (id) =>
      ({
        id,
        name: "c",
        state: "exited",
        logPath: `/var/log/pods/p/c/${id}.log`,
      }) as RuntimeContainer,
  ),
});

function linksIn(name: string) {
  const at = join(dir, name);
  const links = new ContainerLogLinks(at, new NodePaths(), logger("test"));
  return {
    links,
    found: () =>
      Object.fromEntries(readdirSync(at).map((link) => [link, readlinkSync(join(at, link))])),
  };
}

test("each container has a link for as long as the runtime has the container", () => {
  const { links, found } = linksIn("plain");
  links.update(pod("web", "2", "1"));
  links.update(pod("web", "3", "2"));
  expect(found()).toEqual({
    "web_ns_c-2.log": "/var/log/pods/p/c/2.log",
    "web_ns_c-3.log": "/var/log/pods/p/c/3.log",
  });
  links.update(pod("web"));
  expect(found()).toEqual({});
});

test("a name is cut to 255 characters, and then belongs to the newest container", () => {
  const { links, found } = linksIn("long");
  links.update(pod("p".repeat(253), "2", "1"));
  expect(found()).toEqual({ [`${"p".repeat(251)}.log`]: "/var/log/pods/p/c/2.log" });
});

test("only the dead links into the kubelet's own logs are removed", async () => {
  const [containerLogsDir, podLogsDir] = [join(dir, "shared"), join(dir, "pods")];
  for (const made of [containerLogsDir, podLogsDir]) mkdirSync(made);
  for (const file of [join(podLogsDir, "0.log"), join(containerLogsDir, "file")])
    writeFileSync(file, "");
  const targets = {
    alive: join(podLogsDir, "0.log"),
    dead: join(podLogsDir, "1.log"),
    foreign: join(dir, "other/0.log"),
  };
  for (const [name, target] of Object.entries(targets))
    symlinkSync(target, join(containerLogsDir, name));
  await removeDeadLinks({ containerLogsDir, podLogsDir });
  expect(readdirSync(containerLogsDir).sort()).toEqual(["alive", "file", "foreign"]);
});
