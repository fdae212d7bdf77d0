import { expect, test } from "bun:test";
import { sandboxSysctls } from "./sysctls.ts";

const PORTS = "net.ipv4.ip_unprivileged_port_start";
const PING = "net.ipv4.ping_group_range";
const plain = { hasOwnNetwork: true, users: undefined, isNested: false };
const users = { hostId: 65536, length: 65536 };

test.each([
  ["a pod may use low ports and ping", {}, plain, { [PORTS]: "0", [PING]: "0 2147483647" }],
  [
    "the pod's values win in either spelling",
    { [PING]: "1 0", [PORTS.replaceAll(".", "/")]: "99" },
    plain,
    { [PORTS]: "99", [PING]: "1 0" },
  ],
  ["the host's network gets no defaults", {}, { ...plain, hasOwnNetwork: false }, {}],
  ["a user namespace gets no ping groups", {}, { ...plain, users }, { [PORTS]: "0" }],
  [
    "a runtime in a user namespace sets no ping groups",
    {},
    { ...plain, isNested: true },
    { [PORTS]: "0" },
  ],
  [
    "ping groups are those of the pod's user namespace",
    { [PING]: "5 2147483647" },
    { ...plain, users },
    { [PORTS]: "0", [PING]: "65541 131071" },
  ],
])("%s", (_, asked, context, expected) => {
  expect(sandboxSysctls(asked, context)).toEqual(expected);
});
