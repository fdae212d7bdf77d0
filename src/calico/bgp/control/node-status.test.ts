import { expect, test } from "bun:test";
import { nodeStatus } from "./node-status.ts";

test("peers are listed in calicoctl's tables, by family", () => {
  const lines = [
    "Name       Proto      Table      State  Since         Info",
    "device1    Device     ---        up     12:00:00.000  ",
    "Mesh_172_17_8_102 BGP        ---        up     23:30:04.123  Established   ",
    "Global_10_0_0_9_port_180 BGP        ---        start  23:30:05.000  Active        Socket: Connection refused",
    "Node_fd00__1 BGP        ---        up     2016-11-21    Established   ",
  ];
  expect(nodeStatus(lines)).toBe(`Calico process is running.

IPv4 BGP status
+--------------+-------------------+-------+--------------+-----------------------------------+
| PEER ADDRESS |     PEER TYPE     | STATE |    SINCE     |               INFO                |
+--------------+-------------------+-------+--------------+-----------------------------------+
| 172.17.8.102 | node-to-node mesh | up    | 23:30:04.123 | Established                       |
| 10.0.0.9:180 | global            | start | 23:30:05.000 | Active Socket: Connection refused |
+--------------+-------------------+-------+--------------+-----------------------------------+

IPv6 BGP status
+--------------+---------------+-------+------------+-------------+
| PEER ADDRESS |   PEER TYPE   | STATE |   SINCE    |    INFO     |
+--------------+---------------+-------+------------+-------------+
| fd00::1      | node specific | up    | 2016-11-21 | Established |
+--------------+---------------+-------+------------+-------------+

`);
});
